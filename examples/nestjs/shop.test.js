import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from 'dmq/testing'

const PATIENTLY = { withinMs: 120_000 }

test('each order gets its receipt, while each broker is killed in turn', async t => {
  const cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 3, replicas: 3 } } })
  // dmq-bullmq/register reads the address when it is imported.
  process.env.DMQ_URL = cluster.urls.join()
  const { startShop } = await import('./dist/shop.js')
  const { getQueueToken } = await import('@nestjs/bullmq')
  const app = await startShop({ brokers: cluster.brokers, port: 0 })
  t.after(() => app.close().then(() => cluster.stop()))
  const receipts = app.get(getQueueToken('receipts'))
  await receipts.waitUntilReady()

  let orders = 0
  const order = () => ({ value: JSON.stringify({ id: `${++orders}`, sum: orders }) })
  for (const id of [1, 2, 3]) {
    await cluster.produce('orders', ...Array.from({ length: 30 }, order))
    await cluster.broker(id).kill()
    await cluster.produce('orders', ...Array.from({ length: 30 }, order))
    await cluster.consumed('shop', PATIENTLY)
    await cluster.broker(id).start()
    await cluster.settled(PATIENTLY)
  }
  await cluster.drained('receipts', PATIENTLY)
  assert.equal(await receipts.getCompletedCount(), orders)
  assert.equal((await receipts.getJob('order-7')).returnvalue, 'receipt over 7')

  const board = await fetch(`${await app.getUrl()}/queues/api/queues?activeQueue=receipts&status=completed`)
  assert.equal((await board.json()).queues[0].counts.completed, orders)
})
