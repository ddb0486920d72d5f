// The library behind a real proxy, and on links that have gone silent.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, afterEach, before, test } from 'node:test'
import { Reject } from '../../packages/dmq-queue/src/index.ts'
import { RequestSize } from '../../packages/dmq-queue/src/request-size.ts'
import { Transport } from '../../packages/dmq-queue/src/transport.ts'
import { LACKS_NGINX, Nginx } from '../harness/nginx.ts'
import { until } from '../harness/until.ts'
import { failureOf, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

for (const [name, settings, count, verb] of [
  // A request has at most 1,000 jobs, so only events get beyond the default limit.
  ['its defaults', '', 12_000, 'publish'],
  ['a small limit for bodies', 'client_max_body_size 16k;', 600, 'publish'],
  ['a small limit for bodies', 'client_max_body_size 16k;', 600, 'send'],
] as const)
  test(`nginx with ${name}: a burst of ${verb} calls is stored once and in order, and all outcomes get through`, {
    skip: LACKS_NGINX,
  }, async t => {
    // Requests grow beyond the default limit only on a fast link.
    const { took } = RequestSize.prototype
    t.mock.method(RequestSize.prototype, 'took', function (this: RequestSize, length: number) {
      took.call(this, length, 0)
    })
    await using nginx = await Nginx.before(scene.cluster.urls[0]!, settings)
    await using connection = scene.connect({ urls: nginx.url })
    const queue = connection.queue<{ n: number; text: string }>(await scene.newQueue())
    const numbers = Array.from({ length: count }, (_, n) => n)
    await Promise.all(numbers.map(n => queue[verb]({ n, text: 'x'.repeat(500) })))
    const stored =
      verb === 'send'
        ? await scene.valuesIn(queue.name)
        : (await scene.cluster.records(queue.name, PATIENTLY)).map(({ value }) => JSON.parse(`${value}`))
    assert.deepEqual(
      stored.map(({ n }) => n),
      numbers,
    )
    assert.match(nginx.errors(), /too large body/)

    let runs = 0
    const handler = ({ value }: { value: { n: number } }) => {
      runs += 1
      if (value.n < 500) throw new Reject('語'.repeat(1_000))
    }
    queue.work(handler, { concurrency: 1_000, ...QUIETLY })
    await scene.cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual([runs, (await scene.cluster.deadLetters(queue.name)).length], [count, 500])
  })

test('nginx: a job beyond its limit fails alone, and the error names the proxy', {
  skip: LACKS_NGINX,
}, async () => {
  await using nginx = await Nginx.before(scene.cluster.urls[0]!)
  await using connection = scene.connect({ urls: nginx.url })
  const queue = connection.queue<string>(await scene.newQueue())
  const { outcomes } = await failureOf(
    queue.sendMany(['a', 'x'.repeat(3_000_000), 'b'].map(value => ({ value }))),
  )
  assert.match(`${outcomes![1]}`, /a proxy at .* too large.*client_max_body_size.*not stored/)
  assert.deepEqual(await scene.valuesIn(queue.name), ['a', 'b'])
})

test('silent nodes: a send ends at its deadline, before it has waited for each', async () => {
  const relays = await Promise.all(Array.from({ length: 5 }, () => scene.relay()))
  for (const relay of relays) relay.fate = () => 'hold'
  const queue = scene.connect({ urls: relays.map(({ url }) => url), timeoutMs: 2_000 }).queue('any')
  const { code, mayBeStored } = await failureOf(queue.send(1))
  assert.deepEqual([code, mayBeStored], ['UNREACHABLE', true])
  assert.ok(relays.filter(({ seen }) => seen.length > 0).length <= 2)
  assert.equal((await failureOf(queue.reschedule('a', { delayMs: 0 }))).code, 'UNREACHABLE')
})

test('a silent node: a reader of events and a worker without a stream leave it by their pings, before their requests time out', async t => {
  t.mock.method(Math, 'random', () => 0)
  const [name, relay] = [await scene.newQueue(), await scene.relay()]
  const queue = () =>
    scene.connect({ urls: [relay.url, ...scene.cluster.urls], stream: false, timeoutMs: 30_000 }).queue(name)
  const asked = t.mock.method(Transport.prototype, 'send')
  const events = await queue().events()
  const worker = queue().work(() => 'done', QUIETLY)
  await until('the worker is connected', async () => worker.status().isConnected)
  relay.fate = () => 'hold'
  const id = await scene.connect().queue(name).send(1)
  for await (const event of events) if (event.event === 'added') break
  // The job may be locked for a response that is held back. The worker asks for that again at the next node.
  assert.equal(await scene.connect().queue(name).result(id), 'done')
  const calls = asked.mock.calls.filter(({ arguments: [{ node }] }) => node === relay.url)
  const failures = await Promise.all(
    calls.map(({ result }) =>
      result!.then(
        () => [],
        ({ message }) => [message],
      ),
    ),
  )
  assert.deepEqual(failures.flat(), ['silent for 3000 ms', 'silent for 3000 ms'])
})

test('a socket that has died while idle: a send is repeated on another within its time', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url, timeoutMs: 20_000 }).queue<number>(await scene.newQueue())
  await queue.send(1)
  relay.once('hold', () => true)
  await queue.send(2)
  assert.deepEqual(await scene.valuesIn(queue.name), [1, 2])
})

test('signal: an aborted send that has not left is never stored, and those beside it are', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  const abort = new AbortController()
  const { signal } = abort
  relay.fate = () => 'drop'
  const [aborted, kept] = [failureOf(queue.send('in the request', { signal })), queue.send('kept')]
  await until('its request has left', async () => relay.seen.length > 0)
  const behind = failureOf(queue.sendMany([{ value: 'behind it' }], { signal }))
  abort.abort()
  relay.fate = () => 'pass'
  const errors = await Promise.all([aborted, behind, failureOf(queue.send('later', { signal }))])
  assert.deepEqual(
    errors.map(({ code, mayBeStored }) => `${code} ${mayBeStored}`),
    ['ABORTED true', 'ABORTED false', 'ABORTED false'],
  )
  await kept
  assert.deepEqual(await scene.valuesIn(queue.name), ['in the request', 'kept'])
})

test('an outage: sends are refused when 128 MiB wait, and taken again when those have ended', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  relay.fate = () => 'drop'
  const abort = new AbortController()
  const value = 'x'.repeat(2 ** 20)
  const sends = Array.from({ length: 129 }, () => failureOf(queue.send(value, { signal: abort.signal })))
  abort.abort()
  assert.deepEqual(
    (await Promise.all(sends)).map(({ code }) => code),
    [...Array(128).fill('ABORTED'), 'OVERLOADED'],
  )
  relay.fate = () => 'pass'
  await queue.send('small')
})

test('a silent node: sends whose signals are shorter than the wait for it reach another node', async () => {
  const [silent, healthy] = [await scene.relay(), await scene.relay()]
  const queue = scene.connect({ urls: [silent.url, healthy.url] }).queue<number>(await scene.newQueue())
  await queue.send(0)
  const [first, second] = silent.seen.length > 0 ? [silent, healthy] : [healthy, silent]
  first.fate = () => 'hold'
  const asked = first.seen.length
  await failureOf(queue.send(1, { signal: AbortSignal.timeout(1_000) }))
  await queue.send(2)
  assert.ok(first.seen.length <= asked + 1 && second.seen.length > 0)
})

test('a function for the token that never returns fails its sends, and close ends', async () => {
  const connection = scene.connect({ token: () => new Promise(() => {}), timeoutMs: 100 })
  const queue = connection.queue('any')
  for (const value of [1, 2]) assert.equal((await failureOf(queue.send(value))).mayBeStored, false)
  await connection.close()
})

test('a page of a proxy with status 200 confirms nothing, and ends no worker', async t => {
  const relay = await scene.relay()
  let pages = 0
  const page = createServer((_, reply) => reply.end(`<html>${++pages}</html>`)).listen(0, '127.0.0.1')
  t.after(() => page.close().closeAllConnections())
  await once(page, 'listening')
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  await queue.send(1)
  const { target } = relay
  const handler = () => {
    relay.target = `http://127.0.0.1:${(page.address() as AddressInfo).port}`
  }
  queue.work(handler, QUIETLY)
  await until('several pages', async () => pages > 4)
  relay.target = target
  await scene.cluster.drained(queue.name, PATIENTLY)
})
