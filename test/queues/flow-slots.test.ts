// A request that a node passes on takes a slot until its flow has reached the other queues. So their leaders need other slots.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { BROKER_LIMITS } from '../../src/storage-node/broker/limits.ts'
import { sharedScene } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

describe('flows between two nodes', () => {
  const shared = sharedScene(2)

  test('room is held, and children are sent and awaited, while other requests have all their slots', async t => {
    const { scene } = shared
    const upper = await directQueueIn(scene, 'up')
    const leader = await scene.leaderOf('up.scheduled')
    let tries = 0
    const { queue, lower } = await until('a queue at the other node', async () => {
      const queue = `low${tries++}`
      const lower = await directQueueIn(scene, queue, { maxJobsPerKey: 2 })
      return (await scene.leaderOf(`${queue}.scheduled`)) !== leader && { queue, lower }
    })
    for (const one of [upper, lower]) await one.add('loaded')

    const { broker, jobs } = scene.cluster.nodes.running.find(
      node => node.broker.clusterView.brokerId === leader,
    )!
    const schedule = broker.clusterView.image.topic(`${queue}.scheduled`)!
    const end = Promise.withResolvers<null>()
    t.after(() => end.resolve(null))
    const read = t.mock.method(lower.tracked(), 'read', () => end.promise)
    const slots = BROKER_LIMITS.peerRequestsMax / 2
    for (let i = 0; i <= slots; i++) void jobs.tracked.read(schedule, {})
    await until('all slots are taken', async () => read.mock.callCount() === slots)

    const flowOf = (id: string) => {
      const descendants = [1, 2].map(i => ({ queue, id: `${id}${i}`, value: id }))
      return { add: { id, key: 'k', value: id, descendants } }
    }
    const { results } = await upper.tracked().change({ changes: [flowOf('a'), flowOf('b')] })
    assert.deepEqual(
      results.map(({ id, error }) => error?.code ?? id),
      ['a', 'KEY_IS_FULL'],
    )
    await until('the children are there', async () => lower.tracked().store.rowOf('status', 'a2'))
    assert.equal(await jobs.tracked.flushFlows(schedule), true)
    assert.equal(read.mock.callCount(), slots)
  })
})
