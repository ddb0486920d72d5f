import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newOrder, patiently, startScene } from './scene.ts'

const scene = await startScene()

test('a record that is no order is named and skipped, and holds up no sale', async () => {
  for (const value of ['nope', 'null', '{"id":"o-1"}'])
    await scene.cluster.produce('orders', { key: 'o-1', value })
  await scene.place(newOrder('o-1', 'acme', 700))
  const shop = scene.start('relay sales')
  await shop.prints(/sales: skips offset 2 of orders-\d, which is no order/)
  await scene.cluster.records('orders', { atLeast: 4, ...patiently })
  await scene.cluster.consumed('sales', patiently)
  assert.deepEqual(await scene.request('GET', '/sales'), { placed: 700 })
})
