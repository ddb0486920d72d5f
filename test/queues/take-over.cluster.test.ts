// A queue that becomes direct, or was so in an older release, takes over from its share group.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { connect } from '../../src/clients/queue-library/index.ts'
import { listOldRecords } from '../../src/shared/protocol/peers/messages.ts'
import { READY_MAX } from '../../src/shared/protocol/rest/job-limits.ts'
import type { CreateQueueBody } from '../../src/shared/protocol/rest/queue-schemas.ts'
import { PeerClient, UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { TrackedClient } from '../../src/storage-node/delivery/leader/tracked-client.ts'
import { skipUnread } from '../../src/storage-node/delivery/subscription/operations.ts'
import { until } from '../harness/until.ts'
import { headersOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)
const withId = (id: string, value = id) => ({ value, headers: [{ name: 'dmq-job-id', value: id }] })

describe('a queue that takes over from its share group', () => {
  const shared = sharedScene(1)

  async function plainQueue(name: string, settings: Partial<CreateQueueBody> = {}) {
    const { scene } = shared
    const queue = await directQueueIn(scene, name, { direct: false, ...settings })
    const cursor = () => queue.tracked().direct.subscription.cursor.known()
    const begin = () => scene.known(scene.create({ name, direct: true }))
    const ended = () =>
      until('the take-over has ended', async () => {
        const own = await cursor()
        return own !== null && own.takeOver === undefined
      })
    const share = () => {
      const { running, image } = scene.cluster.nodes
      return running[0]!.jobs.delivery.loaded({ group: name, topicId: image.topic(name)!.id, partition: 0 })!
    }
    /** Runs so many jobs, and checks that no other is left. */
    async function run(count: number): Promise<unknown[]> {
      const jobs = []
      while (jobs.length < count) {
        const some = await scene.take(name, Math.min(500, count - jobs.length))
        await scene.accept(name, some)
        jobs.push(...some)
      }
      await ended()
      assert.deepEqual(await scene.receive(name), [])
      return valuesOf(jobs)
    }
    const release = async (delayMs: number, reason = 'busy') => {
      const [job] = await scene.take(name, 1)
      await scene.acknowledge(name, { release: [{ receipt: job!.receipt, delayMs, reason }] })
    }
    const send = (records: (string | object)[]) => scene.send(name, records)
    const bounce = () => scene.bounce(1, [name, `${name}.scheduled`])
    return { ...queue, begin, ended, cursor, share, run, release, send, bounce }
  }

  /** The leaders of the topic do not say what is unfinished. */
  function silence(t: TestContext, isSilent = () => true) {
    const { askLeaders } = PeerClient.prototype
    return t.mock.method(
      PeerClient.prototype,
      'askLeaders',
      function (this: PeerClient, items: any[], call: any) {
        return call.message === listOldRecords && isSilent()
          ? Promise.resolve(items.map(() => UNKNOWN))
          : askLeaders.call(this, items, call)
      },
    ).mock
  }

  test('each unfinished record becomes a job with its id, its attempts, its failure and its due time', async () => {
    const { scene } = shared
    const queue = await plainQueue('plain')
    await queue.send(['done', withId('retrying'), 'done too', 'failed once', 'removed', 'unread'])
    await scene.accept('plain', await scene.take('plain', 1))
    await queue.release(5 * HOUR_MS, 'the database is away')
    await scene.accept('plain', await scene.take('plain', 1))
    await queue.release(0)
    await scene.cluster.dmq('job', 'remove', 'plain', '0:4')
    const { until: dueAt } = (await scene.jobs('plain', 'state=waiting'))[0]!

    await queue.begin()
    await queue.ended()
    const { jobs } = await queue.read({ ids: ['retrying', '0-3', '0-5'] })
    assert.deepEqual(
      jobs.map(job => [job!.state, job!.attempts, job!.failures.at(-1)?.reason, job!.dueAt]),
      [
        ['delayed', 1, 'the database is away', dueAt],
        ['waiting', 1, 'busy', null],
        ['waiting', 0, undefined, null],
      ],
    )
    assert.equal(queue.share().partition.state.jobs.size, 0, 'the group has forgotten them')
    assert.deepEqual(await queue.run(2), ['failed once', 'unread'])
    await scene.advance(5 * HOUR_MS)
    const [retried] = await scene.take('plain', 1)
    assert.deepEqual([retried!.value, headersOf(retried!)['dmq-run-id']], ['retrying', 'retrying'])
  })

  test('a job that runs ends as usual, and one whose last attempt fails then is dead', async () => {
    const { scene } = shared
    const queue = await plainQueue('running', { attempts: 1 })
    await queue.send(['succeeds', 'fails', 'behind'])
    const [succeeds, fails] = await scene.take('running', 2)
    await queue.begin()
    await queue.add('sent')
    assert.deepEqual(valuesOf(await scene.take('running', 1)), ['sent'])
    await scene.accept('running', [succeeds!])
    await scene.acknowledge('running', { release: [{ receipt: fails!.receipt, reason: 'broken' }] })
    assert.deepEqual(await queue.run(1), ['behind'])
    await scene.untilDead('running', 1)
    assert.deepEqual(valuesOf(await scene.records('dlq.running')), ['fails'])
    assert.equal((await queue.read({ ids: ['0-1'] })).jobs[0]!.failures.at(-1)!.reason, 'broken')
  })

  for (const limit of ['maxRunning', 'maxRunningPerKey'])
    test(`a job that runs counts towards ${limit}, and an operator is told what the queue waits for`, async () => {
      const { scene } = shared
      const queue = await plainQueue(limit, { [limit]: 1 })
      await queue.send([{ key: 'k', value: 'running' }])
      const running = await scene.take(limit, 1)
      await queue.begin()
      await queue.change([{ add: { key: 'k', value: 'sent' } }])
      assert.deepEqual(await scene.receive(limit), [])
      const { findings } = await scene.write('GET', `/explain/group/${limit}`)
      assert.match(JSON.stringify(findings), /is taking over the jobs that are in its topic/)
      await scene.accept(limit, running)
      assert.deepEqual(await queue.run(1), ['sent'])
    })

  test('a filter drops no job that was sent before', async () => {
    const { scene } = shared
    const queue = await plainQueue('filtered')
    await queue.send(['no JSON', '{"n":1}'])
    await scene.schedule('filtered', 'delayed', HOUR_MS)
    const filter = () => scene.known(scene.create({ name: 'filtered', direct: true, where: 'n = 2' }))
    await assert.rejects(filter(), /where could drop the delayed jobs.*Make it direct first/)
    await queue.begin()
    await assert.rejects(filter(), /where could drop the delayed jobs.*until those have run/)
    await scene.advance(HOUR_MS)
    await scene.arrived('filtered', 3)
    await until('none is delayed', async () => (await scene.describe('filtered')).schedule!.count === 0)
    await queue.change([{ add: { value: 'tracked', delayMs: 100 * HOUR_MS } }])
    await filter()
    assert.deepEqual(await queue.run(3), ['no JSON', '{"n":1}', 'delayed'])
  })

  test('tracked jobs run once, whether a worker or the cursor comes to them first', async t => {
    const { scene } = shared
    const queue = await plainQueue('tracked', { track: true })
    await queue.send(['adopted'])
    await queue.release(0)
    await queue.add('early', 'late')
    await scene.arrived('tracked', 4)
    const away = [silence(t), t.mock.method(TrackedClient.prototype, 'followUp', async () => false).mock]
    await queue.begin()
    const jobs = await scene.take('tracked', 2)
    await queue.change(
      jobs.map(({ status }) => ({
        end: { id: status!.id, lock: status!.lock!, outcome: 'completed', keep: { count: 0 } },
      })),
    )
    for (const mock of away) mock.restore()
    await queue.bounce()
    assert.deepEqual([...valuesOf(jobs), ...(await queue.run(1))], ['adopted', 'early', 'late'])
  })

  test('a record whose job was locked and is gone gets no other', async t => {
    const { scene } = shared
    const queue = await plainQueue('adopted', { track: true })
    await queue.send(['a'])
    const { id, lock } = (await scene.take('adopted', 1))[0]!.status!
    await queue.change([{ end: { id, lock: lock!, outcome: 'postponed' } }])
    assert.deepEqual((await queue.read({ ids: [id] })).jobs[0]!.position, { partition: 0, offset: 0 })
    const away = [silence(t), t.mock.method(TrackedClient.prototype, 'followUp', async () => false).mock]
    await queue.begin()
    const { status } = (await scene.take('adopted', 1))[0]!
    await queue.change([{ end: { id, lock: status!.lock!, outcome: 'completed', keep: { count: 0 } } }])
    for (const mock of away) mock.restore()
    await queue.bounce()
    await queue.send(['b'])
    assert.deepEqual(await queue.run(1), ['b'])
    assert.equal(queue.tracked().store.rowOf('intake', '0-0'), undefined)
  })

  test('a new leader goes on where the last one has ended, and counts say until then that they lack jobs', async t => {
    const { scene } = shared
    const queue = await plainQueue('large')
    const values = numbers(3 * READY_MAX)
    await queue.send(values)
    const jobs = await scene.take('large', 2 * READY_MAX)
    const isLeft = (_: unknown, i: number) => i % 4 !== 0
    await scene.accept(
      'large',
      jobs.filter((job, i) => !isLeft(job, i)),
    )
    const release = jobs.filter(isLeft).map(({ receipt }) => ({ receipt, delayMs: 0 }))
    while (release.length > 0) await scene.acknowledge('large', { release: release.splice(0, 500) })

    const away = silence(t, () => queue.tracked().store.table.count('ready') > 0)
    await queue.begin()
    await until('some are jobs', async () => (await queue.read({})).counts.waiting > 0)
    assert.equal((await scene.write('GET', '/queues/large')).isComplete, false)
    await assert.rejects(skipUnread(queue.tracked().direct.subscription, undefined), /still taking over/)
    away.restore()
    await queue.bounce()
    const { available, unread } = await scene.describe('large')
    assert.deepEqual([available >= 1_500, available + unread!], [true, 2_500])
    assert.deepEqual(
      await queue.run(2_500),
      values.filter((value, i) => i >= jobs.length || isLeft(value, i)),
    )
  })

  test('a long id, a large record and records with one id all run', async () => {
    const queue = await plainQueue('odd')
    const large = 'v'.repeat(1_047_000)
    await queue.send([withId('i'.repeat(600), 'long'), withId('same', 'first'), withId('same', 'second')])
    await queue.send([large])
    await queue.begin()
    assert.deepEqual(await queue.run(4), ['long', 'first', 'second', large])
  })

  for (const copies of [true, false])
    test(`a job that has died before comes back by a redrive; its dead letter has a copy: ${copies}`, async () => {
      const { scene } = shared
      const name = `dead-${copies}`
      const queue = await plainQueue(name, {
        config: { 'errors.deadletterqueue.copy.record.enable': copies },
      })
      await queue.send(['a', 'b'])
      await scene.kill(name, 2)
      await queue.begin()
      await queue.ended()
      await scene.cluster.dmq('job', 'retry', name, '0-1')
      await queue.redrive()
      const jobs = await scene.take(name, 2)
      assert.deepEqual(
        jobs.map(job => [job.value, headersOf(job)['dmq-run-id']]),
        [
          ['b', '0-1'],
          ['a', '0-0'],
        ],
      )
      await scene.untilDead(name, 0)
    })

  test('a unique job keeps its id while its record is unread', async () => {
    const { scene } = shared
    const queue = await plainQueue('unique')
    await using connection = connect({ urls: scene.cluster.storage[0]!.url })
    const own = connection.queue<number>('unique')
    await queue.send(numbers(READY_MAX + 500))
    await own.send(1, { id: 'once', unique: 'untilDone' })
    await until(
      'it is in the topic',
      async () => (await scene.describe('unique')).available > READY_MAX + 500,
    )
    await queue.begin()
    await scene.describe('unique')
    let duplicates = 0
    await own.send(2, { id: 'once', unique: 'untilDone', onDuplicate: () => duplicates++ })
    assert.equal(duplicates, 1)
    assert.equal((await queue.run(READY_MAX + 501)).at(-1), '1')
    await own.send(3, { id: 'once', unique: 'untilDone', onDuplicate: () => duplicates++ })
    assert.equal(duplicates, 1)
  })

  test('it stays direct, and may get a filter', async () => {
    const { scene } = shared
    const queue = await plainQueue('stays')
    await queue.begin()
    await queue.ended()
    await assert.rejects(scene.create({ name: 'stays', direct: false }), /stays one.*publish/)
    await scene.known(scene.create({ name: 'stays', where: 'n = 2' }))
    await queue.send(['{"n":1}', '{"n":2}'])
    assert.deepEqual(await queue.run(1), ['{"n":2}'])
  })

  describe('with what the intake of an older release has left', () => {
    /** The intake has accepted five records, in its second round. */
    async function afterIntake(name: string, row: object | null) {
      const { scene } = shared
      const queue = await plainQueue(name)
      await queue.send(numbers(8))
      await scene.accept(name, await scene.take(name, 5))
      await scene.take(name, 2, { worker: '(the intake of the direct queue)' })
      const { store } = queue.tracked()
      const takenIn = { schedule: store.schedule.held.topicId, round: 2, ranges: [{ first: 0, end: 5 }] }
      queue.share().partition.state.ends.apply({ isWhole: false, accepted: [], dead: [], takenIn })
      const { timestamp } = (await scene.records(name))[5]!
      const stored = { entries: [[0, 5, timestamp]], topicId: store.target!.id, ...row }
      if (row !== null)
        await store.write(transaction =>
          transaction.setRow('intake', '', stored, { list: 'counters', sortKey: 1 }),
        )
      await scene.configure(name, { 'dmq.share.direct': 'true' })
      return queue
    }

    test('its locks are void, and a record that has had its job gets none', async () => {
      const queue = await afterIntake('locked', { round: 2, ends: [[0, 5]] })
      await queue.ended()
      assert.equal((await queue.read({ ids: ['0-6'] })).jobs[0]!.attempts, 0)
      assert.deepEqual(await queue.run(2), ['6', '7'])
      assert.equal(queue.tracked().store.rowOf('intake'), undefined)
    })

    test('a schedule that was restored to an earlier round gets the jobs that it has lost', async () => {
      const queue = await afterIntake('behind', { round: 1, ends: [[0, 3]], entries: [] })
      assert.deepEqual(await queue.run(5), numbers(8).slice(3))
    })

    test('so does one that has lost everything', async () => {
      assert.deepEqual(await (await afterIntake('emptied', null)).run(8), numbers(8))
    })
  })
})
