import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Gate } from '../../../src/testing/gate.ts'
import { CASES } from '../cases/all.ts'
import { compare } from '../compare.ts'
import { keptAnswers } from '../kept-answers.ts'
import { playOn, warmUp } from '../play.ts'
import { RECORD_SEQUENCES } from '../random/records.ts'
import { trySequences } from '../random/try-sequences.ts'
import { startDmq } from '../systems.ts'

/** Lets the brokers change their answers to one API. */
class Tampering extends Gate {
  readonly #api: string
  readonly #tamper: (answer: any) => void

  constructor(api: string, tamper: (answer: any) => void) {
    super()
    this.#api = api
    this.#tamper = tamper
  }

  override at(): ReturnType<Gate['at']> {
    return async (request, answer) => {
      const response = await answer(request.body)
      if (request.api === this.#api) this.#tamper(response)
      return response
    }
  }
}

async function pathsFound(caseName: string, gate: Gate): Promise<string[]> {
  const cases = CASES.filter(({ name }) => name === caseName)
  const { unknown } = compare(
    keptAnswers(),
    await playOn((brokers, _, extras) => startDmq(brokers, false, { ...extras, gate }), cases),
  )
  return [...new Set(unknown.map(({ path }) => path.replace(/.*\./, '')))]
}

test('the referee finds a wrong error code', async () => {
  const gate = new Tampering('Heartbeat', answer => {
    if (answer.errorCode === 22) answer.errorCode = 25
  })
  assert.deepEqual(await pathsFound('Heartbeat 4, requests', gate), ['errorCode'])
})

test('the referee finds an offset that is off by one', async () => {
  const gate = new Tampering('ListOffsets', ({ topics }) => {
    for (const partition of topics.flatMap((topic: any) => topic.partitions))
      if (partition.offset > 0) partition.offset -= 1
  })
  assert.deepEqual(await pathsFound('ListOffsets 11, requests', gate), ['offset'])
})

test('random sequences find a difference that only shows after a deletion, and are shrunk to it', async () => {
  const gate = new Tampering('Fetch', ({ topics }) => {
    for (const partition of topics[0].partitions)
      if (partition.logStartOffset > 0) partition.logStartOffset = 0
  })
  await using kafka = await startDmq(1)
  await using dmq = await startDmq(1, false, { gate })
  await Promise.all([kafka, dmq].map(warmUp))

  const found = await trySequences(RECORD_SEQUENCES[0]!, { kafka, dmq }, { seed: 1, numRuns: 200 })
  const moves = found!.moves as { do: string }[]
  assert.deepEqual(
    [...new Set(moves.map(one => one.do))],
    ['produce', 'delete', 'fetch'],
    JSON.stringify(found),
  )
  assert.ok(moves.length <= 5, JSON.stringify(moves))
  assert.match(found!.differences[0]!.path, /logStartOffset$/)
})
