import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../../harness/inner-cluster.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

test('a new job that goes first does not hide the age of those behind it', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new QueueScene(cluster)
  for (const priority of [0, 3]) {
    const name = `priority-${priority}`
    await scene.create({ name, direct: true })
    await scene.atStorage('POST', `/queues/${name}/tracked/change`, {
      changes: [
        { add: { value: '1', priority, addedAt: Date.now() - 2 * HOUR_MS } },
        { add: { value: '2', lifo: true } },
      ],
    })
    assert.equal(Math.round((await scene.describe(name)).oldestAvailableMs / HOUR_MS), 2)
  }
})
