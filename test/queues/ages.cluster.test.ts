import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { DeliveryScene } from './delivery-scene.ts'
import { queueIn } from './many-jobs-scene.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

test('a new job that goes first does not hide the age of those behind it', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new QueueScene(cluster)
  for (const priority of [0, 3]) {
    const name = `priority-${priority}`
    await scene.create({ name })
    await scene.atStorage('POST', `/queues/${name}/tracked/change`, {
      changes: [
        { add: { value: '1', priority, addedAt: Date.now() - 2 * HOUR_MS } },
        { add: { value: '2', lifo: true } },
      ],
    })
    assert.equal(Math.round((await scene.describe(name)).oldestAvailableMs / HOUR_MS), 2)
  }
})

test('an event with a timestamp in the future ages from when it becomes a job', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new DeliveryScene(cluster)
  await scene.create({ name: 'mails', lockMs: 3 * HOUR_MS })
  await scene.send('mails', ['first', { value: 'ahead', timestamp: Date.now() + HOUR_MS - 60_000 }])
  await scene.take('mails', 1)
  await until('both are jobs', async () => (await scene.describe('mails')).tracked!.unsent === 1)
  await scene.advance(2 * HOUR_MS)
  assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 2)
})

test("a job whose sender's clock is ahead ages from when it is added", async () => {
  await using cluster = await InnerCluster.start()
  const scene = new DeliveryScene(cluster)
  const queue = await queueIn(scene, 'mails')
  await queue.add(['ahead'], { addedAt: Date.now() + HOUR_MS - 60_000 })
  await scene.advance(2 * HOUR_MS)
  assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 2)
})
