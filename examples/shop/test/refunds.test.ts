import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newOrder, patiently, startScene } from './scene.ts'

const { cluster, dmq, url, calls, start, request, place, pay } = await startScene()
const DAY_MS = 86_400_000

test('a large refund needs an approval, and each that is paid is booked once', async () => {
  const cents = { small: 500, approved: 50_000, declined: 50_000, forgotten: 50_000 }
  for (const [id, sum] of Object.entries(cents)) {
    await place(newOrder(id, 'acme', sum))
    await request('POST', `/orders/${id}/refund`, undefined, 409)
    await pay(id)
    for (const _ of ['first', 'repeat']) await request('POST', `/orders/${id}/refund`)
  }
  const watched = fetch(`${url}/refunds/approved`).then(response => response.text())
  await request('PUT', '/refunds/declined/decision', { approved: false })
  start('worker')
  await cluster.idle(undefined, patiently)
  await request('PUT', '/refunds/approved/decision', { approved: true })
  await cluster.idle(undefined, patiently)
  await cluster.advance(3 * DAY_MS)
  await cluster.idle(undefined, patiently)

  const booked = calls
    .filter(({ partner }) => partner === 'ledger')
    .flatMap(({ body }) => body.entries as { order: string }[])
  assert.deepEqual(booked.map(({ order }) => order).sort(), ['approved', 'small'])
  for (const id of ['declined', 'forgotten']) assert.equal(await dmq.queue('refunds').result(id), null)
  assert.equal(JSON.parse((await watched).trimEnd().split('\n').at(-1)!).result.cents, 50_000)
})
