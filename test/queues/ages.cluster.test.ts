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

test('a job keeps its age when its queue is no longer direct, whatever has run before', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new QueueScene(cluster)
  for (const [name, left] of Object.entries({ none: 2, accept: 1, release: 2 })) {
    await scene.createPlain(name)
    await scene.create({ name, direct: true })
    const changes = ['1', '2'].map(value => ({ add: { value, addedAt: Date.now() - 2 * HOUR_MS } }))
    await scene.atStorage('POST', `/queues/${name}/tracked/change`, { changes })
    if (name !== 'none') {
      const { receipt } = (await scene.take(name, 1))[0]!
      await scene.acknowledge(
        name,
        name === 'accept' ? { accept: [receipt] } : { release: [{ receipt, delayMs: 0, counts: false }] },
      )
    }
    await scene.create({ name, direct: false })
    await until('each has a record', async () => (await scene.describe(name)).tracked!.unsent === 0)
    const { available, oldestAvailableMs } = await scene.describe(name)
    assert.deepEqual([available, Math.round(oldestAvailableMs / HOUR_MS)], [left, 2], name)
  }
})

test('an event with a timestamp in the future ages from when it becomes a job', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new DeliveryScene(cluster)
  await scene.create({ name: 'mails', direct: true, lockMs: 3 * HOUR_MS })
  await scene.send('mails', ['first', { value: 'ahead', timestamp: Date.now() + HOUR_MS - 60_000 }])
  await scene.take('mails', 1)
  await until('both are jobs', async () => (await scene.describe('mails')).tracked!.unsent === 1)
  await scene.advance(2 * HOUR_MS)
  assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 2)
})

test('a job that waits for its key has no age after a switch back', async () => {
  await using cluster = await InnerCluster.start()
  const scene = new QueueScene(cluster)
  const queue = { name: 'mails', maxRunningPerKey: 1 } as const
  await scene.createPlain(queue.name)
  await scene.create({ ...queue, direct: true })
  const changes = ['1', '2'].map(value => ({ add: { key: 'k', value, addedAt: Date.now() - 2 * HOUR_MS } }))
  await scene.atStorage('POST', '/queues/mails/tracked/change', { changes })
  await scene.create({ ...queue, direct: false })
  await until('each has a record', async () => (await scene.describe('mails')).tracked!.unsent === 0)
  await scene.take('mails', 1)
  assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 0)
})

for (const kind of ['direct', 'tracked'] as const)
  test(`a ${kind} job whose sender's clock is ahead ages from when it is added`, async () => {
    await using cluster = await InnerCluster.start()
    const scene = new DeliveryScene(cluster)
    const queue = await queueIn(scene, 'mails', kind)
    await queue.add(['ahead'], { addedAt: Date.now() + HOUR_MS - 60_000 })
    await until(
      'it is available',
      async () => (await scene.describe('mails')).tracked!.unsent === Number(kind === 'direct'),
    )
    await scene.advance(2 * HOUR_MS)
    assert.equal(Math.round((await scene.describe('mails')).oldestAvailableMs / HOUR_MS), 2)
  })
