// A queue has one space of ids: what one sender has reserved holds for all others.

import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import type { Queue, SendOptions } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { produce } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, produceRequest, record } from '../harness/kafka/requests.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const TIMED = { unique: '2h' } as const
const UNTIL_DONE = { unique: 'untilDone' } as const

async function isStored(queue: Queue<unknown>, options: SendOptions, value = ''): Promise<boolean> {
  let isDuplicate = false
  await queue.send(value, { id: 'a', ...options, onDuplicate: () => (isDuplicate = true) })
  return !isDuplicate
}

/** Lets the time pass, and resolves with the values of all jobs that are due by then. */
async function runAfter(queue: Queue<unknown>, hours: number): Promise<unknown[]> {
  if (hours > 0) await scene.cluster.advance(hours * HOUR_MS)
  const ran: unknown[] = []
  await using _ = queue.work(job => void ran.push(job.value), { concurrency: 50 })
  await scene.cluster.drained(queue.name, PATIENTLY)
  return ran
}

async function kill(queue: Queue<unknown>): Promise<void> {
  await using _ = queue.work(() => Promise.reject(new Error('no')), QUIETLY)
  await until('it is dead', async () => (await Array.fromAsync(queue.jobs({ state: 'dead' }))).length === 1)
}

async function redrive({ name }: Queue<unknown>): Promise<void> {
  const { status, body } = await ask(
    'POST',
    `${scene.cluster.restUrl}/api/v1/metadata/queues/${name}/redrive`,
    {},
  )
  assert.equal(status, 200, JSON.stringify(body))
}

async function lookUp({ name }: Queue<unknown>): Promise<{ isIdTaken: boolean; takenUntil: number | null }> {
  const { status, body } = await ask('GET', `${scene.cluster.urls[0]}/api/v1/storage/queues/${name}/job?id=a`)
  assert.equal(status, 200, JSON.stringify(body))
  return { isIdTaken: body.isIdTaken, takenUntil: body.takenUntil }
}

async function newSenders(): Promise<[Queue<unknown>, Queue<unknown>]> {
  const name = await scene.newQueue({ attempts: 1 })
  return [scene.connect().queue(name), scene.connect().queue(name)]
}

describe('two senders', () => {
  test('an id is reserved while its job is delayed, and then for its time', async () => {
    const [first, second] = await newSenders()
    await isStored(first, { ...TIMED, delay: '5h' }, 'first')
    assert.equal(await isStored(second, TIMED), false)
    assert.deepEqual(await runAfter(first, 5), ['first'])
    assert.deepEqual([await isStored(second, TIMED), await isStored(second, UNTIL_DONE)], [false, false])
    await runAfter(first, 2.5)
    assert.equal(await isStored(second, TIMED, 'second'), true)
    assert.deepEqual(await runAfter(first, 0), ['second'])
  })

  test('untilDone reserves an id until its job is finished', async () => {
    const [first, second] = await newSenders()
    await isStored(first, UNTIL_DONE, 'first')
    assert.deepEqual([await isStored(second, TIMED), await isStored(second, UNTIL_DONE)], [false, false])
    assert.deepEqual(await runAfter(first, 0), ['first'])
    assert.equal(await isStored(second, UNTIL_DONE), true)
    assert.equal(await isStored(first, UNTIL_DONE), false)
  })

  test('a delayed job without unique keeps a unique one out', async () => {
    const [first, second] = await newSenders()
    await isStored(first, { delay: '1h' })
    assert.equal(await isStored(second, TIMED), false)
  })

  for (const [kind, options] of Object.entries({ 'a delayed job': {}, 'a delayed unique job': TIMED }))
    test(`a send without unique replaces ${kind}`, async () => {
      const [first, second] = await newSenders()
      await isStored(first, { ...options, delay: '1h' }, 'first')
      await isStored(second, { delay: '2h' }, 'second')
      assert.equal((await first.counts()).scheduled, 1)
      assert.deepEqual(await runAfter(first, 3), ['second'])
      assert.equal(await isStored(first, TIMED), true)
    })

  const ways: Record<string, (queue: Queue<unknown>) => Promise<unknown>> = {
    'a cancel': queue => queue.cancel('a'),
    'a purge': queue => queue.purge(),
    'a send without unique': queue => isStored(queue, {}).then(() => runAfter(queue, 0)),
  }
  for (const [way, free] of Object.entries(ways))
    test(`${way} frees the id for both`, async () => {
      const [first, second] = await newSenders()
      for (const next of [first, second]) {
        if (next === first) await isStored(first, TIMED)
        await runAfter(first, 0)
        assert.equal(await isStored(second, TIMED), false)
        await free(second)
        assert.equal(await isStored(next, TIMED), true)
      }
    })

  test('a dead unique job is not retried while the other has its id, and then takes it again', async () => {
    const [first, second] = await newSenders()
    await isStored(first, UNTIL_DONE, 'first')
    await kill(first)
    const { runId } = (await first.job('a'))!
    assert.equal(await isStored(second, { ...UNTIL_DONE, delay: '1h' }), true)
    const refusal = await failureOf(first.retry({ runId: runId! }))
    assert.equal(refusal.code, 'JOB_ID_TAKEN')
    await redrive(first)
    assert.equal((await first.counts()).dead, 1)

    await second.cancel('a')
    await redrive(first)
    assert.equal(await isStored(second, UNTIL_DONE), false)
    assert.deepEqual(await runAfter(first, 0), ['first'])
    assert.equal(await isStored(second, UNTIL_DONE), true)
  })

  test('a lookup says whether the id is taken, and until when', async () => {
    const [first] = await newSenders()
    await isStored(first, { ...TIMED, delay: '1h' })
    assert.deepEqual(await lookUp(first), { isIdTaken: true, takenUntil: null })
    await runAfter(first, 1)
    const { isIdTaken, takenUntil } = await lookUp(first)
    assert.ok(isIdTaken && takenUntil !== null)
    await runAfter(first, 2.5)
    assert.deepEqual(await lookUp(first), { isIdTaken: false, takenUntil: null })
  })

  test('a lookup finds the delayed job that follows a finished one', async () => {
    const [first, second] = await newSenders()
    await isStored(first, {})
    await runAfter(first, 0)
    await isStored(second, { delay: '1h' })
    assert.equal((await first.job('a'))?.phase, 'scheduled')
  })

  test('a new leader knows the reservation', async () => {
    const [first, second] = await newSenders()
    await isStored(first, TIMED)
    await runAfter(first, 0)
    await scene.cluster.broker(1).kill()
    await scene.cluster.broker(1).start()
    assert.equal(await isStored(second, TIMED), false)
  })

  for (const [kind, options] of Object.entries({ unique: TIMED, debounced: { delay: '1h' } }))
    test(`of two ${kind} sends at the same time, one job runs`, async () => {
      const senders = await newSenders()
      const ids = Array.from({ length: 100 }, (_, i) => `${i}`)
      for (let i = 0; i < ids.length; i += 5)
        await Promise.all(
          senders.map(queue =>
            queue.sendMany(ids.slice(i, i + 5).map(id => ({ value: id, id, ...options }))),
          ),
        )
      assert.deepEqual((await runAfter(senders[0], 1)).sort(), ids.sort())
    })
})

test('a send without unique is a duplicate of a job that is due', async () => {
  const [first, second] = await newSenders()
  await isStored(first, {}, 'first')
  assert.equal(await isStored(second, {}, 'second'), false)
  assert.deepEqual(await runAfter(first, 0), ['first'])
})

test("a batch of Kafka's Produce replaces a delayed job, and its repeat does not replace a newer one", async t => {
  const [queue] = await newSenders()
  const client = await RawClient.connect(Number(scene.cluster.brokers[0]!.split(':').at(-1)))
  t.after(() => client.socket.destroy())
  const headers = [{ name: 'dmq-delay-ms', value: Buffer.from(`${HOUR_MS}`) }]
  const records = batch([{ ...record('"second"', 'a', Date.now()), headers }], {
    producer: { producerId: 7, producerEpoch: 0 },
  })
  async function write(): Promise<void> {
    const { topics } = await client.ask(
      produce,
      9,
      produceRequest({ name: `${queue.name}.scheduled`, topicId: '' }, records),
    )
    assert.equal(topics[0]!.partitions[0]!.errorCode, 0)
  }

  await isStored(queue, { delay: '1h' }, 'first')
  await write()
  assert.equal(await storedStatus(queue, 'a'), null)
  await isStored(queue, { delay: '1h' }, 'third')
  await write()
  assert.deepEqual(await runAfter(queue, 2), ['third'])
})
