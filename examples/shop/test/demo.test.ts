import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { newOrder, Process } from './scene.ts'

test('npm start ships an order, and ends cleanly', async t => {
  const demo = new Process([fileURLToPath(import.meta.resolve('../dev/demo.ts'))], {
    ...process.env,
    PORT: '0',
  })
  t.after(() => demo.stop())
  const [, url] = await demo.prints(/the shop listens at (\S+)/)
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(newOrder('o-1')) }
  assert.equal((await fetch(`${url}/orders/o-1`, { method: 'PUT', ...json })).status, 200)
  assert.equal((await fetch(`${url}/orders/o-1/pay`, { method: 'POST' })).status, 200)
  await demo.prints(/invoice 200.*label 503.*label 200.*Order o-1 is shipped/s)
})
