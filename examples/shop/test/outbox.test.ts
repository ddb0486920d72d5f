// Each test brings the relay into one of its difficult moments, and reads the topic.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from 'pg'
import { newOrder, patiently, startScene } from './scene.ts'

const scene = await startScene()
const { cluster, place, pay, mailed, request, start } = scene
await scene.lengthenLocks(600_000)
start('worker sales')

async function connectToDatabase(): Promise<Client> {
  const client = scene.stack.adopt(new Client(scene.databaseUrl), one => one.end())
  await client.connect()
  return client
}

/** Returns the statuses in the order's records. A repeat is left out, since any send that times out can make one. */
async function recordsOf(id: string): Promise<string[]> {
  const statuses = (await scene.topic())[id] ?? []
  return statuses.filter((status, i) => status !== statuses[i - 1])
}

/** Runs a relay until the order is shipped. */
async function relayAllOf(id: string): Promise<string[]> {
  const relay = start('relay')
  await mailed(id, 'shipped')
  await relay.stop()
  return recordsOf(id)
}

test('an order whose event cannot be stored is not stored either', async () => {
  const database = await connectToDatabase()
  await database.query(`alter table outbox add check (order_id <> 'refused')`)
  await request('PUT', '/orders/refused', newOrder('refused'), 500)
  await request('GET', '/orders/refused', undefined, 404)
})

test('a request that is repeated makes no second event, and a bad one none', async () => {
  await Promise.all([place(newOrder('twice')), place(newOrder('twice'))])
  await Promise.all([pay('twice'), pay('twice')])
  await request('PUT', '/orders/twice', newOrder('twice', 'bakery'), 409)
  await request('PUT', '/orders/free', newOrder('free', 'acme', 0), 400)
  await request('POST', '/orders/free/pay', undefined, 404)
  assert.deepEqual(await relayAllOf('twice'), ['placed', 'paid', 'shipped'])
  assert.equal((await pay('twice')).version, 3)
})

test('an event that takes its id first and commits last is sent too', async () => {
  const slow = await connectToDatabase()
  const event = { ...newOrder('slow'), status: 'placed', version: 1 }
  await slow.query('begin')
  await slow.query(`insert into outbox (order_id, version, event, headers) values ('slow', 1, $1, '{}')`, [
    event,
  ])
  const relay = start('relay')
  await place(newOrder('quick'))
  await mailed('quick', 'placed')
  assert.deepEqual(await recordsOf('slow'), [])

  await slow.query('commit')
  await mailed('slow', 'placed')
  await relay.stop()
})

test('a relay that is killed before its send loses nothing', async () => {
  await place(newOrder('before'))
  await pay('before')
  await start('relay', { TRAP: 'SIGKILL before' }).prints(/trapped/)
  assert.deepEqual(await relayAllOf('before'), ['placed', 'paid', 'shipped'])
})

test('a relay that is killed after its send leaves a copy, which causes no second mail', async () => {
  await place(newOrder('after'))
  await pay('after')
  await start('relay', { TRAP: 'SIGKILL after' }).prints(/trapped/)
  await mailed('after', 'placed')
  assert.deepEqual(await relayAllOf('after'), ['placed', 'paid', 'shipped'])
  assert.equal((await scene.topic()).after![1], 'placed')
  await scene.drained()
  const mails = scene.calls.filter(call => call.body.subject === 'Order after is placed')
  assert.equal(new Set(mails.map(call => call.id)).size, 1)
})

test('while a relay holds an event, another sends neither it nor the next of its order, but all others', async () => {
  await place(newOrder('held'))
  const holder = start('relay', { TRAP: 'SIGSTOP before', RELAY_LOCK_MS: '3600000' })
  await holder.prints(/trapped/)
  await pay('held')
  await place(newOrder('other'))
  await pay('other')
  assert.deepEqual(await relayAllOf('other'), ['placed', 'paid', 'shipped'])
  assert.deepEqual(await recordsOf('held'), [])

  await holder.kill()
  assert.deepEqual(await relayAllOf('held'), ['placed', 'paid', 'shipped'])
})

test('a frozen relay loses its lock. What it sends when it wakes up changes nothing', async () => {
  await place(newOrder('frozen'))
  const frozen = start('relay', { TRAP: 'SIGSTOP before', RELAY_LOCK_MS: '500' })
  await frozen.prints(/trapped/)
  await pay('frozen')
  await relayAllOf('frozen')
  await scene.drained()
  await cluster.consumed('sales', patiently)
  const acts = () => new Set(scene.calls.map(call => call.id))
  const [before, sales] = [acts(), await request('GET', '/sales')]

  frozen.child.kill('SIGCONT')
  await frozen.stop()
  assert.deepEqual(await recordsOf('frozen'), ['placed', 'paid', 'shipped', 'placed'])
  await scene.drained()
  await cluster.consumed('sales', patiently)
  assert.deepEqual(acts(), before)
  assert.deepEqual(await request('GET', '/sales'), sales)
})
