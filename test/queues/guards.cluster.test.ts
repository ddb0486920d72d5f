// What a queue refuses or keeps, where its usual paths would not show the lack.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { kindOfChange } from 'dmq-wire/rest/change-kind'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import type { Broker } from '../../src/storage-node/broker/broker.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { isStillLeader } from '../../src/storage-node/jobs/store/leadership.ts'
import type { Store } from '../../src/storage-node/jobs/store/store.ts'
import { ActiveLocks } from '../../src/storage-node/jobs/workers/active-locks.ts'
import { ask } from '../harness/http.ts'
import { receiptsOf, sharedScene } from './delivery-scene.ts'
import { callAt } from './leader-calls.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const TAKE = { worker: 'w', request: '1', max: 1, lockMs: 0 }
const TAKING = { take: TAKE, call: 'call', wakes: -1, waitMs: 0, ageMs: 0 }

test('to take jobs is the business of a worker', () => {
  assert.equal(kindOfChange('take', TAKE), 'work')
})

describe('the guards of a queue', () => {
  const shared = sharedScene(1)
  const newQueue = (name: string, settings: Partial<CreateQueueBody> = {}) =>
    queueWithLeaderIn(shared.scene, name, settings)
  const refusalOf = async (path: string, body: object): Promise<string> =>
    (await ask('POST', `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body)).body
      .error?.message

  test('a request takes jobs once', async () => {
    const queue = await newQueue('twice')
    await queue.add('a')
    const changes = [{ take: TAKE }, { take: { ...TAKE, request: '2' } }]
    assert.match(await refusalOf('twice/tracked/change', { changes }), /2 changes with take; expected one/)
    assert.deepEqual(await queue.states('a'), ['waiting'])
  })

  test('a routine of a deposed leader does no work', async t => {
    const { store } = (await newQueue('routine')).leader()
    const work = t.mock.fn(async () => {})
    const routine = store.task(store.broker.clock, work)
    await routine.run()
    t.mock.getter(store.queueLog, 'isOurs', () => false)
    await routine.run()
    assert.equal(work.mock.callCount(), 1)
  })

  test('a receipt without the part that names its job is refused', async () => {
    const queue = await newQueue('cut')
    await queue.add('a')
    const [job] = await shared.scene.take('cut', 1)
    assert.match(await refusalOf('cut/acknowledge', { accept: [job!.receipt.split('~')[0]] }), /is cut short/)
  })

  test('a request that began before its worker left gets no job', async () => {
    const queue = await newQueue('left')
    await queue.add('a')
    await shared.scene.acknowledge('left', { leave: { worker: 'w' } })
    assert.equal(await queue.leader().dispatch.take({ ...TAKING, ageMs: HOUR_MS }), 'isOver')
    assert.deepEqual(await queue.states('a'), ['waiting'])
  })

  test('nobody gets a job whose lock is not committed', async t => {
    const queue = await newQueue('uncommitted')
    await queue.add('a')
    const { dispatch, store } = queue.leader()
    t.mock.method(store.queueLog, 'committed', async () => false)
    await assert.rejects(dispatch.take(TAKING), NotLeaderOrNotReady)
  })

  test('the lock of a removed job is not renewed, and does not end the job that takes its id', async () => {
    const { scene } = shared
    const queue = await newQueue('succeeded')
    await queue.add('a')
    const old = receiptsOf(await scene.take('succeeded', 1))
    await queue.change([{ remove: { id: 'a', evenIfActive: true } }])
    assert.deepEqual(await scene.acknowledge('succeeded', { renew: old }), old)

    await queue.add('a')
    await scene.take('succeeded', 1, { worker: 'other' })
    assert.deepEqual(await scene.acknowledge('succeeded', { accept: old }), old)
    assert.deepEqual(await queue.states('a'), ['active'])
  })

  test('a request and its repeat that arrive together are carried out once', async () => {
    const queue = await newQueue('together')
    await queue.read({})
    const body = { client: { id: 'client', request: 1 }, changes: [{ add: { value: 'v' } }] }
    const [first, second] = await Promise.all([
      callAt(queue.leader(), 'change', { body }),
      callAt(queue.leader(), 'change', { body }),
    ])
    assert.deepEqual(second.results, first.results)
    assert.equal((await queue.read({})).counts.waiting, 1)
  })

  test('a new leader keeps a lock that has ended for five more seconds', async () => {
    const queue = await newQueue('inherited')
    await queue.add('a')
    await shared.scene.take('inherited', 1)
    const { store } = queue.leader()
    const { table, rules } = store
    const now = store.queueLog.now + 2 * HOUR_MS
    const later = { table, rules, statusAt: store.statusAt.bind(store), queueLog: { now } }
    const locks = new ActiveLocks(later as Store)
    await locks.load()
    assert.equal(locks.get('a')!.until, now + 5_000)
  })

  test('a lock lasts no longer than it was asked for, if the clock is set back', async () => {
    const queue = await newQueue('set-back', { lockMs: 60_000 })
    await queue.add('a')
    await shared.scene.take('set-back', 1)
    queue.leader().dispatch.locks.get('a')!.until += 24 * HOUR_MS
    await shared.scene.advance(2_000)
    await shared.scene.advance(61_000)
    await queue.until({ a: 'waiting' })
  })

  test('a read needs no commit only if the other replicas know of no later leader', async () => {
    const queue = await newQueue('proved')
    await queue.read({})
    const { queueLog, broker } = queue.leader().store
    const { leaderEpoch } = queueLog.hosted
    const image = {
      topicById: () => ({ rows: [0] }),
      partition: () => ({ replicas: [1, 2], isr: 3 }),
      isActive: () => true,
    }
    const withResponse = (response: object | null): Promise<boolean> => {
      const peerClient = { ask: async () => response }
      const own = { clusterView: { image, brokerId: 1 }, peerClient, timeouts: broker.timeouts }
      return isStillLeader(own as unknown as Broker, queueLog)
    }
    const responses = [{ leaderEpoch }, { leaderEpoch: leaderEpoch + 1 }, null]
    assert.deepEqual(await Promise.all(responses.map(withResponse)), [true, false, false])
  })

  test('a response ends after two mebibytes', async () => {
    const queue = await newQueue('large')
    const value = 'v'.repeat(800_000)
    for (const id of 'abcd') await queue.change([{ add: { id, value } }])
    assert.equal((await shared.scene.receive('large', { max: 4 })).length, 3)
  })
})
