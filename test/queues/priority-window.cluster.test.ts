// Jobs with a priority wait in the schedule, and go to the topic shortly before their turn.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { PriorityWindow } from '../../src/storage-node/delivery/on-topic/priority-window.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { queueIn } from './many-jobs-scene.ts'

describe('priorities on a topic', () => {
  const shared = sharedScene(1)

  test('a job is not written to the topic while it would be taken back at once', async t => {
    const { scene } = shared
    const queue = await queueIn(scene, 'slow', 'tracked')
    const { store, onTopic } = queue.tracked()
    // A few jobs have just begun: more than wait, and too few for the recalls to stop.
    t.mock.method(PriorityWindow.prototype, 'count', () => 3)
    const recall = t.mock.method(onTopic!.reconciler, 'recall')
    for (const job of [{ value: 'now' }, { value: 'soon', priority: 1 }, { value: 'next' }])
      await queue.change([{ add: job }])
    await until('two are in the topic', async () => store.table.count('waiting') === 2)
    assert.deepEqual([scene.cluster.nodes.leaderOf('slow', 0)!.end, recall.mock.callCount()], [2, 0])

    const taken = [...(await scene.take('slow', 2)), ...(await scene.take('slow', 1))]
    assert.deepEqual(valuesOf(taken), ['now', 'next', 'soon'])
  })
})
