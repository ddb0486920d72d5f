import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Nodes } from '../../packages/dmq-queue/src/nodes.ts'
import { Pulse } from '../../packages/dmq-queue/src/pulse.ts'
import { Transport } from '../../packages/dmq-queue/src/transport.ts'

/** Returns a function that tells of a refusal by the present node, and resolves with the name of the one that is asked next. */
function refusals(t: TestContext, names: readonly string[]) {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.method(Math, 'random', () => 0)
  t.mock.method(Transport.prototype, 'ping', async (url: string) => url !== 'http://silent.invalid')
  const nodes = new Nodes({ urls: names.map(name => `http://${name}.invalid`) })
  const present = () => nodes.urlFor({ path: '/' } as never)
  return async (askedAt: number, refusedAt: number) => {
    now = refusedAt
    nodes.lackedLeader(askedAt, present())
    await nextTurn()
    return new URL(present()).hostname.split('.')[0]
  }
}

test('a node that has waited in vain for a leader is left the second time, and one that refuses at once the first', async t => {
  const nodeAfter = refusals(t, ['a', 'b'])
  assert.equal(await nodeAfter(0, 5_000), 'a')
  assert.equal(await nodeAfter(100, 5_100), 'a')
  assert.equal(await nodeAfter(60_000, 65_000), 'a')
  assert.equal(await nodeAfter(65_000, 70_000), 'b')
  assert.equal(await nodeAfter(70_000, 70_010), 'a')
})

test('a node that gives up on a write after 2 s has waited too, and is not left for a silent one', async t => {
  const nodeAfter = refusals(t, ['a', 'silent', 'b'])
  assert.equal(await nodeAfter(0, 2_000), 'a')
  assert.equal(await nodeAfter(2_000, 4_000), 'b')
})

test('a node that lacks a leader is kept while all others are silent', async t => {
  const nodeAfter = refusals(t, ['a', 'silent'])
  for (const askedAt of [0, 5_000, 10_000, 15_000])
    assert.equal(await nodeAfter(askedAt, askedAt + 5_000), 'a')
})

test('a plain request waits while its node responds to pings, and ends after two that it does not', async () => {
  let pings = 0
  const pulse = new Pulse(async () => ++pings <= 5, 6)
  const { promise, resolve } = Promise.withResolvers<Error>()
  // Its own timer keeps no process alive.
  using _ = setInterval(() => {}, 1_000)
  const endWatch = pulse.watch(resolve)
  assert.match((await promise).message, /silent for 6 ms/)
  endWatch()
  assert.equal(pings, 7)
})

test('a queue is created although its only broker is fenced for a moment, unless its replication factor was given', async t => {
  let asked = 0
  const server = createServer((_, reply) => {
    const isFenced = ++asked % 2 === 1
    const body = isFenced
      ? { error: { code: 'NOT_ENOUGH_BROKERS', message: 'none is online' } }
      : { topic: 'q' }
    reply.writeHead(isFenced ? 409 : 201, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const dmq = connect({
    urls: `http://127.0.0.1:${(server.address() as any).port}`,
    stream: false,
    timeoutMs: 150_000,
  })
  t.after(() => dmq.close().then(() => server.close()))
  assert.equal((await dmq.createQueue('q')).name, 'q')
  await assert.rejects(dmq.createQueue('q', { replicationFactor: 3 }), { code: 'NOT_ENOUGH_BROKERS' })
  assert.equal(asked, 3)
})
