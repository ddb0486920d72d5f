// A queue has one space of ids: what a plain job has reserved holds for a tracked one, and the other way round.

import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import type { Queue, SendOptions } from '../../src/clients/queue-library/index.ts'
import type { QueueOptions } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { produce } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, produceRequest, record } from '../harness/kafka/requests.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { holdsOn, KIND } from './kind.ts'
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
  await until(
    'its dead letter',
    async () => (await Array.fromAsync(queue.jobs({ state: 'dead' }))).length === 1,
  )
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

async function newSenders(
  tracks: readonly boolean[],
  options: QueueOptions = {},
): Promise<[Queue<unknown>, Queue<unknown>]> {
  const name = await scene.newQueue({ attempts: 1, ...options })
  return [
    scene.connect().queue(name, { track: tracks[0]! }),
    scene.connect().queue(name, { track: tracks[1]! }),
  ]
}

// A direct queue tracks the jobs of both senders. The one that does not ask for that learns it from a refusal.
for (const tracks of KIND === 'direct'
  ? [[true, false]]
  : [
      [false, true],
      [true, false],
    ])
  describe(tracks[0] ? 'a tracked job, and then a plain one' : 'a plain job, and then a tracked one', () => {
    test('an id is reserved while its job is delayed, and then for its time', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, { ...TIMED, delay: '5h' }, 'first')
      assert.equal(await isStored(second, TIMED), false)
      assert.deepEqual(await runAfter(first, 5), ['first'])
      assert.deepEqual([await isStored(second, TIMED), await isStored(second, UNTIL_DONE)], [false, false])
      await runAfter(first, 2.5)
      assert.equal(await isStored(second, TIMED, 'second'), true)
      assert.deepEqual(await runAfter(first, 0), ['second'])
    })

    test('untilDone reserves an id until its job is finished', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, UNTIL_DONE, 'first')
      await until('it is in the queue', async () => {
        const job = await first.job('a')
        return KIND === 'direct' ? job?.phase === 'available' : job?.offset != null
      })
      assert.deepEqual([await isStored(second, TIMED), await isStored(second, UNTIL_DONE)], [false, false])
      assert.deepEqual(await runAfter(first, 0), ['first'])
      assert.equal(await isStored(second, UNTIL_DONE), true)
      assert.equal(await isStored(first, UNTIL_DONE), false)
    })

    test('a delayed job without unique keeps a unique one out', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, { delay: '1h' })
      assert.equal(await isStored(second, TIMED), false)
    })

    for (const [kind, options] of Object.entries({ 'a delayed job': {}, 'a delayed unique job': TIMED }))
      test(`a send without unique replaces ${kind}`, async () => {
        const [first, second] = await newSenders(tracks)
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
        const [first, second] = await newSenders(tracks)
        for (const next of [first, second]) {
          if (next === first) await isStored(first, TIMED)
          await runAfter(first, 0)
          assert.equal(await isStored(second, TIMED), false)
          await free(second)
          assert.equal(await isStored(next, TIMED), true)
        }
      })

    test('a dead unique job is not retried while the other has its id, and then takes it again', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, UNTIL_DONE, 'first')
      await kill(first)
      const { partition, offset } = (await first.job('a'))!
      assert.equal(await isStored(second, { ...UNTIL_DONE, delay: '1h' }), true)
      const refusal = await failureOf(first.retry({ partition: partition!, offset: offset! }))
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
      const [first] = await newSenders(tracks)
      await isStored(first, { ...TIMED, delay: '1h' })
      assert.deepEqual(await lookUp(first), { isIdTaken: true, takenUntil: null })
      await runAfter(first, 1)
      const { isIdTaken, takenUntil } = await lookUp(first)
      assert.ok(isIdTaken && takenUntil !== null)
      await runAfter(first, 2.5)
      assert.deepEqual(await lookUp(first), { isIdTaken: false, takenUntil: null })
    })

    test('a lookup finds the delayed job that follows a finished one', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, {})
      await runAfter(first, 0)
      await isStored(second, { delay: '1h' })
      assert.equal((await first.job('a'))?.phase, 'scheduled')
    })

    test('a new leader knows the reservation', async () => {
      const [first, second] = await newSenders(tracks)
      await isStored(first, TIMED)
      await runAfter(first, 0)
      await scene.cluster.broker(1).kill()
      await scene.cluster.broker(1).start()
      assert.equal(await isStored(second, TIMED), false)
    })

    for (const [kind, options] of Object.entries({ unique: TIMED, debounced: { delay: '1h' } }))
      test(`of two ${kind} sends at the same time, one job runs`, async () => {
        const senders = await newSenders(tracks)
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

if (holdsOn(['plain'], 'a job of a direct queue has its status from its send on'))
  describe('a plain job that gets its status from a worker', () => {
    async function whileRunning(
      options: SendOptions,
      check: (plain: Queue<unknown>, tracked: Queue<unknown>) => Promise<void>,
    ) {
      const [plain, tracked] = await newSenders([false, true], { track: true, lockMs: 10 * HOUR_MS })
      await isStored(plain, options)
      const [begun, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      await using _ = plain.work(() => {
        begun.resolve()
        return ended.promise
      })
      await begun.promise
      await check(plain, tracked).finally(ended.resolve)
      await scene.cluster.drained(plain.name, PATIENTLY)
      return tracked
    }

    test('it keeps its reservation after that status is completed', async () => {
      const tracked = await whileRunning(TIMED, async (plain, tracked) =>
        assert.deepEqual([await isStored(plain, TIMED), await isStored(tracked, TIMED)], [false, false]),
      )
      assert.equal((await storedStatus(tracked, 'a'))?.state, 'completed')
      assert.equal(await isStored(tracked, TIMED), false)
    })

    test('its status reserves no id that its send has not', async () => {
      await whileRunning({}, async plain => assert.equal(await isStored(plain, TIMED), true))
    })
  })

test('a plain send without unique adds a job beside a tracked one that is due, unless the queue is direct', async () => {
  const [tracked, plain] = await newSenders([true, false])
  await isStored(tracked, {}, 'first')
  await isStored(plain, {}, 'second')
  assert.deepEqual((await runAfter(plain, 0)).sort(), KIND === 'direct' ? ['first'] : ['first', 'second'])
})

test("a batch of Kafka's Produce replaces a delayed tracked job, and its repeat does not replace a newer one", async t => {
  const [tracked] = await newSenders([true, true])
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
      produceRequest({ name: `${tracked.name}.scheduled`, topicId: '' }, records),
    )
    assert.equal(topics[0]!.partitions[0]!.errorCode, 0)
  }

  await isStored(tracked, { delay: '1h' }, 'first')
  await write()
  assert.equal(await storedStatus(tracked, 'a'), null)
  await isStored(tracked, { delay: '1h' }, 'third')
  await write()
  assert.deepEqual(await runAfter(tracked, 2), ['third'])
})

if (holdsOn(['plain'], 'only a plain job can have an id and no status'))
  test('an add that says nothing of reservations, as that of BullMQ, heeds only statuses', async () => {
    const [plain] = await newSenders([false, false])
    await isStored(plain, { ...TIMED, delay: '1h' })
    const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${plain.name}/tracked/change`
    const { body } = await ask('POST', url, { changes: [{ add: { id: 'a', value: '"added"' } }] })
    assert.deepEqual(body.results, [{ id: 'a' }])
    assert.equal((await runAfter(plain, 1)).length, 2)
  })
