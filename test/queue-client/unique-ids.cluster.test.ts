// When an id is reserved, and what frees it.

import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import type { Queue, SendOptions } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async () => scene.connect().queue(await scene.newQueue())

async function isStored(queue: Queue<unknown>, options: SendOptions = { unique: '2h' }): Promise<boolean> {
  let isDuplicate = false
  await queue.send(1, { id: 'a', ...options, onDuplicate: () => (isDuplicate = true) })
  return !isDuplicate
}

/** Lets the time pass, and finishes all jobs that are due by then. */
async function runAfter(queue: Queue<unknown>, hours: number): Promise<void> {
  if (hours > 0) await scene.cluster.advance(hours * HOUR_MS)
  await using _ = queue.work(() => {})
  await scene.cluster.drained(queue.name, PATIENTLY)
}

test('the time of unique begins when the delay ends', async () => {
  const queue = await newQueue()
  await isStored(queue, { unique: '2h', delay: '5h' })
  await runAfter(queue, 5)
  await runAfter(queue, 1)
  assert.equal(await isStored(queue), false)
  await runAfter(queue, 1.5)
  assert.equal(await isStored(queue), true)
})

test('the reservation follows a job that is rescheduled', async () => {
  const queue = await newQueue()
  await isStored(queue, { unique: '2h', delay: '50h' })
  await queue.reschedule('a', { delay: '1h' })
  await runAfter(queue, 1)
  assert.equal(await isStored(queue), false)
  await runAfter(queue, 2.5)
  assert.equal(await isStored(queue), true)
})

test('untilDone heeds the time that an earlier send has reserved', async () => {
  const queue = await newQueue()
  await isStored(queue)
  await runAfter(queue, 0)
  assert.equal(await isStored(queue, { unique: 'untilDone' }), false)
})

const ways: Record<string, (queue: Queue<unknown>) => Promise<unknown>> = {
  'a cancel': queue => queue.cancel('a'),
  'a purge': queue => queue.purge(),
  'a send without unique': async queue => {
    await isStored(queue, {})
    await runAfter(queue, 0)
  },
}
for (const [way, free] of Object.entries(ways))
  for (const isDelayed of [true, false])
    test(`${way} frees the id of a ${isDelayed ? 'delayed' : 'finished'} job`, async () => {
      const queue = await newQueue()
      await isStored(queue, { unique: '2h', ...(isDelayed && { delay: '1h' }) })
      if (!isDelayed) await runAfter(queue, 0)
      assert.equal(await isStored(queue), false)
      await free(queue)
      assert.equal(await isStored(queue), true)
    })

test('a purge of the scheduled jobs frees their ids, and no others', async () => {
  const queue = await newQueue()
  await isStored(queue)
  await runAfter(queue, 0)
  const later = { id: 'b', unique: '2h', delay: '1h' }
  await isStored(queue, later)
  await queue.purge({ state: 'scheduled' })
  assert.deepEqual([await isStored(queue), await isStored(queue, later)], [false, true])
})

test('remove frees the id of a delayed job, but not of one that has reached the queue', async () => {
  const queue = await newQueue()
  await isStored(queue, { unique: '2h', delay: '1h' })
  assert.equal(await queue.remove('a'), true)
  assert.equal(await isStored(queue), true)
  await runAfter(queue, 0)
  await queue.remove('a')
  assert.equal(await isStored(queue), false)
})

test('a new leader begins the time of a job that was delayed before', async () => {
  const queue = await newQueue()
  await isStored(queue, { unique: '2h', delay: '5h' })
  await scene.cluster.broker(1).kill()
  await scene.cluster.broker(1).start()
  assert.equal(await isStored(queue), false)
  await runAfter(queue, 5)
  assert.equal(await isStored(queue), false)
  await runAfter(queue, 2.5)
  assert.equal(await isStored(queue), true)
})

describe('the change freeIds, with which a purge frees the ids of its jobs', () => {
  async function change({ name }: Queue<unknown>, ...changes: object[]) {
    const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${name}/tracked/change`
    const { status, body } = await ask('POST', url, { changes })
    assert.equal(status, 200, JSON.stringify(body))
    return body.results[0]
  }

  async function duplicatesAmong(queue: Queue<unknown>, ids: readonly string[]): Promise<string[]> {
    const duplicates: string[] = []
    await queue.sendMany(
      ids.map(id => ({ value: 1, id, unique: '2h', onDuplicate: () => duplicates.push(id) })),
    )
    return duplicates
  }

  test('it misses no id when other notes go between its pages, and leaves those of clients', async () => {
    const queue = await newQueue()
    const ids = Array.from({ length: 2_500 }, (_, i) => `${i}`)
    const notes = ids.slice(0, 40).map(name => ({ note: { name, value: 'kept', forMs: HOUR_MS } }))
    await duplicatesAmong(queue, ids)
    await change(queue, ...notes)
    await queue.purge({ state: 'available' })

    let pages = 0
    for (let result = { count: 1, passed: 0 }; result.count > 0; pages++) {
      result = await change(queue, { freeIds: { before: Number.MAX_SAFE_INTEGER, from: result.passed } })
      await change(queue, { note: { name: `${pages}`, value: null } })
    }
    assert.ok(pages > 2)
    assert.deepEqual(await duplicatesAmong(queue, ids), [])
    const kept = await change(queue, { add: { value: '1', unless: { note: '39' } } })
    assert.deepEqual(kept, { id: 'kept', duplicateOf: 'note' })
  })

  test('it gets past a whole page of notes that expire at one time and stay', async () => {
    const queue = await newQueue()
    const notes = Array.from({ length: 1_000 }, (_, i) => ({
      note: { name: `${i}`, value: '', forMs: HOUR_MS },
    }))
    await duplicatesAmong(queue, ['a'])
    await change(queue, ...notes)
    await queue.purge()
    assert.deepEqual(await duplicatesAmong(queue, ['a']), [])
  })

  test('it leaves the id of a job that was sent after the purge began', async () => {
    const queue = await newQueue()
    await duplicatesAmong(queue, ['early'])
    const before = Math.ceil((await storedStatus(queue, 'early'))!.addedAt)
    await scene.cluster.advance(60_000)
    await duplicatesAmong(queue, ['late'])
    await runAfter(queue, 0)
    await change(queue, { freeIds: { before } })
    assert.deepEqual(await duplicatesAmong(queue, ['early', 'late']), ['late'])
  })
})

test('a job cannot both reserve its id and hold a note', async () => {
  const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${await scene.newQueue()}/tracked/change`
  const add = { id: 'a', value: '1', reserves: HOUR_MS, unless: { note: 'b' } }
  const { body } = await until('the schedule is served', async () => {
    const answer = await ask('POST', url, { changes: [{ add }] })
    return answer.status === 200 && answer
  })
  assert.deepEqual(body.results, [
    { error: { code: 'INVALID_REQUEST', message: 'give either reserves or unless' } },
  ])
})
