// A direct queue without a cursor, whose schedule was set back to an earlier moment than its share group.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { READY_MAX } from '../../src/shared/protocol/rest/job-limits.ts'
import type { CreateQueueBody } from '../../src/shared/protocol/rest/queue-schemas.ts'
import { PeerClient, UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { findLost } from '../../src/storage-node/delivery/direct/lost-jobs.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/delivery/schedule/not-ready.ts'
import { IntakeRow } from '../../src/storage-node/delivery/subscription/intake-row.ts'
import { ConsumerEnds } from '../../src/storage-node/queues/consumer-ends.ts'
import { SharePartition } from '../../src/storage-node/queues/share-partition.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

test('a group remembers what the latest schedule has taken in, through its stored changes', () => {
  const [ends, copy] = [new ConsumerEnds(), new ConsumerEnds()]
  ends.addTakenIn({ schedule: 'deleted', round: 9 }, { first: 0, end: 5 })
  copy.apply(ends.asChange(false))
  ends.addTakenIn({ schedule: 'new', round: 2 }, { first: 8, end: 9 })
  ends.addTakenIn({ schedule: 'new', round: 1 }, { first: 7, end: 8 })
  copy.apply(ends.asChange(false))
  assert.deepEqual(
    [copy.takenInBy('deleted'), copy.takenInBy('new')],
    [
      { ranges: [], round: 0 },
      { ranges: [{ first: 7, end: 9 }], round: 2 },
    ],
  )
  copy.cut(8)
  assert.deepEqual(copy.takenInBy('new').ranges, [{ first: 7, end: 8 }])
})

describe('a direct queue whose schedule is restored', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string, settings: Partial<CreateQueueBody> = {}) {
    const { scene } = shared
    await scene.createPlain(name, settings)
    const queue = await directQueueIn(scene, name, settings)
    const store = () => queue.tracked().store
    /** Runs so many jobs, of which nothing is kept. */
    const finish = async (count: number) => {
      const jobs = await scene.take(name, count)
      const ends = jobs.map(({ status }) => ({
        end: { id: status!.id, lock: status!.lock!, outcome: 'completed' as const, keep: { count: 0 } },
      }))
      while (ends.length > 0) await queue.change(ends.splice(0, 500))
      return valuesOf(jobs)
    }
    /** The same for the last jobs. */
    const run = async (count: number) => {
      const values = count === 0 ? [] : await finish(count)
      await scene.drained(name)
      await until('the intake is at rest', async () => (await IntakeRow.load(store())).entries.length === 0)
      return values
    }
    /** Resolves with a function that sets the schedule back to now. Finished jobs have left nothing in it but this row. */
    const snapshot = async () => {
      const row = await store().valueAt<object>(store().rowOf('intake'))
      return async (changed: object = {}) => {
        await store().write(transaction =>
          row === undefined
            ? transaction.deleteRow('intake', '')
            : transaction.setRow('intake', '', { ...row, ...changed }, { list: 'counters', sortKey: 1 }),
        )
        await store().caughtUp()
        await scene.bounce(1, [name, `${name}.scheduled`])
      }
    }
    return { ...queue, store, finish, run, snapshot, send: (values: string[]) => scene.send(name, values) }
  }

  /** No group has room for records that are to be handed out again. */
  const withoutRoom = (t: TestContext) =>
    t.mock.method(SharePartition.prototype, 'reopen', () => 'notYet').mock

  test('the records that were taken in since become jobs again, first and once; the earlier and the purged ones do not', async () => {
    const { scene } = shared
    const queue = await newQueue('set-back')
    await queue.send(['earlier'])
    await queue.run(1)
    const restore = await queue.snapshot()
    await queue.send(['a'])
    await queue.run(1)

    // A new leader takes nothing in until a worker asks.
    await scene.bounce(1, ['set-back', 'set-back.scheduled'])
    await queue.send(['purged'])
    await scene.write('POST', '/queues/set-back/purge', { state: 'available' })
    const lost = numbers(1_200)
    await queue.send(lost)
    await queue.run(lost.length)

    await restore()
    await queue.send(['later'])
    assert.deepEqual(await queue.run(lost.length + 2), ['a', ...lost, 'later'])
    await scene.bounce(1, ['set-back', 'set-back.scheduled'])
    await queue.send(['last'])
    assert.deepEqual(await queue.run(1), ['last'])
  })

  test('one that has lost everything gets the last records again, and not all that the topic has', async t => {
    const queue = await newQueue('emptied')
    await queue.read({})
    const restore = await queue.snapshot()
    const values = numbers(READY_MAX + 5)
    await queue.send(values)
    await queue.run(values.length)
    const full = withoutRoom(t)
    await restore()
    // The next leader finds a row, and goes on from there.
    await until(
      'the intake has asked',
      async () => (await shared.scene.receive('emptied')) && full.callCount() > 0,
    )
    queue.tracked().direct.intake.stop()
    full.restore()
    await shared.scene.bounce(1, ['emptied', 'emptied.scheduled'])
    assert.deepEqual(await queue.run(READY_MAX), values.slice(5))
  })

  test('an ordered queue gets the records again that a later one of another key had passed', async t => {
    const { scene } = shared
    const queue = await newQueue('passed', { order: 'key' })
    await scene.send(
      'passed',
      ['a0', 'a1', 'a2', 'b3'].map(value => ({ key: value[0], value })),
    )
    // The snapshot has the first round, which gets only one record of each key here.
    const { receiver, leaders } = scene.cluster.nodes.running[0]!.jobs
    const receive = receiver.receive.bind(receiver)
    const resumed = Promise.withResolvers<void>()
    let rounds = 0
    t.mock.method(receiver, 'receive', async (asked: Parameters<typeof receive>[0]) => {
      if (asked.group === 'passed' && ++rounds > 1) await resumed.promise
      const jobs = await receive(asked)
      if (asked.group !== 'passed' || rounds > 1) return jobs
      const passed = jobs.splice(1, 2)
      await leaders.acknowledge(
        'passed',
        passed.map(({ partition, offset, stateEpoch, lock }) => ({
          topicId: asked.topicId,
          partition,
          offset,
          stateEpoch,
          lock,
          type: 'giveBack',
        })),
      )
      return jobs
    })
    assert.deepEqual(await queue.finish(2), ['a0', 'b3'])
    await until('the first round is over', async () => rounds > 1)
    const restore = await queue.snapshot()
    resumed.resolve()
    for (const value of ['a1', 'a2']) assert.deepEqual(await queue.finish(1), [value])
    await queue.run(0)

    await restore()
    const again: unknown[] = []
    await scene.send('passed', [{ key: 'a', value: 'a4' }])
    while (!again.includes('a4')) again.push(...(await queue.finish(1)))
    // The schedule knows only up to where it has all records.
    assert.deepEqual(again.sort(), ['a1', 'a2', 'a4', 'b3'])
    await queue.run(0)

    await scene.send(
      'passed',
      ['c5', 'c6', 'd7'].map(value => ({ key: value[0], value })),
    )
    await queue.finish(2)
    await queue.run(1)
    await scene.bounce(1, ['passed', 'passed.scheduled'])
    await queue.send(['last'])
    assert.deepEqual(await queue.run(1), ['last'])
  })

  test('the records of a topic that was created again are found too', async () => {
    const { scene } = shared
    const queue = await newQueue('recreated')
    await queue.send(numbers(5))
    await queue.run(5)
    await scene.known(scene.write('DELETE', '/topics/recreated'))
    await scene.known(scene.create({ name: 'recreated', partitions: 1 }))
    const restore = await queue.snapshot()
    await queue.send(['lost'])
    await queue.run(1)
    await restore()
    await queue.send(['later'])
    assert.deepEqual(await queue.finish(1), ['lost'])
  })

  test('so are those of a topic that was restored to an earlier moment than the schedule', async () => {
    const queue = await newQueue('shortened')
    await queue.send(['a'])
    await queue.run(1)
    await (await queue.snapshot())({ ends: [[0, 50]] })
    await queue.send(['b'])
    await queue.run(1)
    const restore = await queue.snapshot()
    await queue.send(['lost'])
    await queue.run(1)
    await restore()
    await queue.send(['later'])
    assert.deepEqual(await queue.finish(1), ['lost'])
  })

  test('lost records that find no room are left to the next leader, and then the group is ahead no more', async t => {
    const { scene } = shared
    const queue = await newQueue('crowded')
    await queue.send(['earlier'])
    await queue.run(1)
    const restore = await queue.snapshot()
    const runEach = async (...values: string[]) => {
      for (const value of values) {
        await queue.send([value])
        assert.deepEqual(await queue.run(1), [value])
      }
    }
    await runEach('a', 'b', 'c')
    const full = withoutRoom(t)
    await restore()
    await runEach('d', 'e', 'f')
    queue.tracked().direct.intake.stop()
    full.restore()
    await scene.bounce(1, ['crowded', 'crowded.scheduled'])
    assert.deepEqual(await queue.run(6), [...'abcdef'])
    const store = queue.store()
    const lost = await findLost(store, store.target!, [], await IntakeRow.load(store), READY_MAX)
    assert.deepEqual(lost !== UNKNOWN && lost.ranges, [])
  })

  test('a partition without a leader holds up no other, and its lost jobs are found when it is back', async t => {
    const { scene } = shared
    const queue = await newQueue('split', { partitions: 2 })
    const sendTo = (partition: number, value: string) => scene.send('split', [{ partition, value }])
    await sendTo(0, 'earlier')
    await queue.run(1)
    const restore = await queue.snapshot()
    await sendTo(1, 'lost')
    await queue.run(1)

    const { leaderOf } = PeerClient.prototype
    const topicId = queue.store().target!.id
    const away = t.mock.method(PeerClient.prototype, 'leaderOf', function (this: PeerClient, one: any) {
      return one.topicId === topicId && one.partition === 1 ? 'noLeader' : leaderOf.call(this, one)
    })
    await restore()
    await sendTo(0, 'meanwhile')
    assert.deepEqual(await queue.finish(1), ['meanwhile'])
    away.mock.restore()
    await sendTo(0, 'later')
    assert.deepEqual((await queue.run(2)).sort(), ['later', 'lost'])
  })

  test('a deposed leader, which is behind its group too, finds nothing to take in again', async t => {
    const queue = await newQueue('deposed')
    await queue.send(['a'])
    await queue.run(1)
    const store = queue.store()
    const old = await IntakeRow.load(store)
    await queue.send(['b'])
    await queue.run(1)
    const find = () => findLost(store, store.target!, [], old, READY_MAX)
    assert.deepEqual(await find(), {
      ranges: [{ topicId: store.target!.id, partition: 0, first: 1, end: 2 }],
      round: 2,
      isWhole: true,
    })
    const withOneAway = { ...store.target!, rows: [0, 0] } as never
    assert.equal(await findLost(store, withOneAway, [1], old, READY_MAX), UNKNOWN)
    t.mock.method(store, 'proveLeadership', () => Promise.reject(new NotLeaderOrNotReady()))
    await assert.rejects(find(), NotLeaderOrNotReady)
  })
})
