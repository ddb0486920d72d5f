import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startCluster } from 'dmq/testing'

const PATIENTLY = { withinMs: 120_000 }

const cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 3, replicas: 3 } } })
// dmq-bullmq/register reads the address when it is imported.
process.env.DMQ_URL = cluster.urls.join()
const { startShop } = await import('./dist/shop.js')
const { Statements } = await import('./dist/statements.js')
const { getQueueToken } = await import('@nestjs/bullmq')
const app = await startShop({ brokers: cluster.brokers, port: 0 })
after(() => app.close().then(() => cluster.stop()))

const board = async path => (await fetch(`${await app.getUrl()}/queues/api/${path}`)).json()

test('each order gets its receipt, while each broker is killed in turn', async () => {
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

  const { queues } = await board('queues?activeQueue=receipts&status=completed')
  assert.equal(queues.find(({ name }) => name === 'receipts').counts.completed, orders)
})

test('a statement collects the receipts of its orders, and Bull Board shows its flow', async () => {
  await app.get(Statements).request('may', [
    { id: 'a', sum: 1 },
    { id: 'b', sum: 2 },
  ])
  await cluster.drained('statements', PATIENTLY)
  const statement = await app.get(getQueueToken('statements')).getJob('may')
  assert.deepEqual(statement.returnvalue, ['receipt over 1', 'receipt over 2'])

  const { flowRoot } = await board('queues/receipts/order-b/flow')
  assert.deepEqual(
    [flowRoot, ...flowRoot.children].map(({ queueName, id, state }) => `${queueName} ${id} ${state}`),
    ['statements may completed', 'receipts order-a completed', 'receipts order-b completed'],
  )
})
