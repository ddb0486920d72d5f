// A request that a node passes on takes a slot until its flow has reached the other queues. So their leaders need other slots.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { BROKER_LIMITS } from '../../src/storage-node/broker/limits.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { LEADER_CALLS } from '../../src/storage-node/jobs/leader/calls.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { callAt } from './leader-calls.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

describe('flows between two nodes', () => {
  const shared = sharedScene(2)

  /** Makes a queue for roots, and one for their children at the other node. */
  async function newQueues(name: string) {
    const { scene } = shared
    const upper = await queueWithLeaderIn(scene, name)
    const leader = await scene.leaderOf(`${name}.scheduled`)
    let tries = 0
    const newLower = () =>
      until('a queue at the other node', async () => {
        const queue = `${name}-low${tries++}`
        const lower = await queueWithLeaderIn(scene, queue, { maxJobsPerKey: 2 })
        return (await scene.leaderOf(`${queue}.scheduled`)) !== leader && { queue, lower }
      })
    const { queue, lower } = await newLower()
    for (const one of [upper, lower]) await one.add('loaded')

    const { broker, jobs } = scene.cluster.nodes.running.find(
      node => node.broker.clusterView.brokerId === leader,
    )!
    const schedule = broker.clusterView.image.topic(`${queue}.scheduled`)!
    const flowOf = (id: string, below = queue) => {
      const descendants = [1, 2].map(i => ({ queue: below, id: `${id}${i}`, value: id }))
      return { add: { id, key: 'k', value: id, descendants } }
    }
    return { upper, lower, jobs, schedule, flowOf, newLower }
  }

  test('requests for room that get no response leave slots to other requests', async t => {
    const { upper, lower, jobs, schedule, flowOf } = await newQueues('silent')
    const end = Promise.withResolvers<void>()
    const load = t.mock.method(lower.leader().store.keys.expected, 'load', () => end.promise)
    const { keyCapacity } = upper.leader().flows
    const asking = Array.from({ length: BROKER_LIMITS.peerRequestsMax }, (_, i) =>
      keyCapacity.take({ body: { changes: [flowOf(`${i}`)] } }),
    )
    const settled = Promise.allSettled(asking)
    await until('a request waits', async () => load.mock.callCount() > 0)
    const read = await jobs.leaders.ask('read', schedule, { body: { ids: ['loaded'] } })
    const waiting = load.mock.callCount()
    end.resolve()
    await settled
    assert.notEqual(read, UNKNOWN)
    assert.ok(waiting <= 4, `${waiting} requests have waited at the other node`)
  })

  test('a queue that does not answer leaves slots for the room of other queues at its node', async t => {
    const { upper, lower, flowOf, newLower } = await newQueues('slow')
    const other = await newLower()
    await other.lower.add('loaded')
    const end = Promise.withResolvers<void>()
    const load = t.mock.method(lower.leader().store.keys.expected, 'load', () => end.promise)
    const { keyCapacity } = upper.leader().flows
    const settled = Promise.allSettled(
      Array.from({ length: 8 }, (_, i) => keyCapacity.take({ body: { changes: [flowOf(`${i}`)] } })),
    )
    t.after(() => {
      end.resolve()
      return settled
    })
    await until('a request waits', async () => load.mock.callCount() > 0)
    const changes = ['a', 'b'].map(id => flowOf(id, other.queue))
    const { faults } = await keyCapacity.take({ body: { changes } })
    assert.deepEqual([faults[0], faults[1]?.code], [undefined, 'KEY_IS_FULL'])
  })

  test('room is held, and children are sent and awaited, while other requests have all their slots', async t => {
    const { upper, lower, jobs, schedule, flowOf } = await newQueues('busy')
    const end = Promise.withResolvers<null>()
    t.after(() => end.resolve(null))
    const read = t.mock.method(LEADER_CALLS.read, 'serve', () => end.promise)
    const slots = BROKER_LIMITS.peerRequestsMax / 2
    for (let i = 0; i <= slots; i++) void jobs.leaders.ask('read', schedule, { body: {} })
    await until('all slots are taken', async () => read.mock.callCount() === slots)

    const { results } = await callAt(upper.leader(), 'change', {
      body: { changes: [flowOf('a'), flowOf('b')] },
    })
    assert.deepEqual(
      results.map(({ id, error }) => error?.code ?? id),
      ['a', 'KEY_IS_FULL'],
    )
    await until('the children are there', async () => lower.leader().store.rowOf('status', 'a2'))
    assert.deepEqual(await jobs.leaders.ask('awaitFlows', schedule, {}), {})
    assert.equal(read.mock.callCount(), slots)
  })
})
