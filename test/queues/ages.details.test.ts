import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../../harness/inner-cluster.ts'
import { until } from '../../harness/until.ts'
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

test('a job keeps its age when its queue is no longer direct', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new QueueScene(cluster)
  await scene.create({ name: 'mails', direct: true })
  const changes = ['1', '2'].map(value => ({ add: { value, addedAt: Date.now() - 2 * HOUR_MS } }))
  await scene.atStorage('POST', '/queues/mails/tracked/change', { changes })
  await scene.acknowledge('mails', { accept: [(await scene.take('mails', 1))[0]!.receipt] })
  await scene.create({ name: 'mails', direct: false })
  await until('it has a record', async () => (await scene.recordsOf('mails')).length === 1)
  assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 2)
})
