import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { after, describe, test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { neverSent } from 'dmq-wire/base/network-errors'
import { HttpClient, ROUTE_CONNECTIONS_MAX } from '../../../../src/shared/io/http-client.ts'
import { until } from '../../../harness/until.ts'

const http = new HttpClient()
const servers: Server[] = []
after(() => {
  http.close()
  for (const server of servers) server.close()
})

async function serving(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  servers.push(server)
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

const timeoutMs = 60_000

describe('one answer', () => {
  test('comes with its status and headers; JSON is parsed, other text is not', async () => {
    const url = await serving((request, response) => {
      response.writeHead(409, { 'x-type': request.headers['content-type'] ?? 'none' })
      request.pipe(response)
    })
    const echoed = async (body: string, headers = {}) => {
      const answer = await http.send({ method: 'POST', url, body, headers, timeoutMs })
      return [answer.status, answer.headers['x-type'], answer.body]
    }
    assert.deepEqual(await echoed('{"a":"\u00e4"}'), [409, 'application/json', { a: '\u00e4' }])
    assert.deepEqual(await echoed('{"a', { 'content-type': 'text/plain' }), [409, 'text/plain', '{"a'])
    const { headers, body } = await http.send({ method: 'DELETE', url, timeoutMs })
    assert.deepEqual([headers['x-type'], body], ['none', null])
  })

  test('may have a time limit that is not a whole number, as what is left of a longer one', async () => {
    const url = await serving((_, response) => response.end())
    assert.equal((await http.send({ method: 'GET', url, timeoutMs: timeoutMs + 0.5 })).status, 200)
  })

  test('that does not come in time, or not to its end, is an error', async () => {
    const silent = await serving(() => {})
    const broken = await serving((_, response) =>
      response.writeHead(200, { 'content-length': 9 }).flushHeaders(),
    )
    for (const url of [silent, broken])
      await assert.rejects(http.send({ method: 'GET', url, timeoutMs: 50 }), { name: 'TimeoutError' })
    const closing = await serving(({ socket }) => socket.destroy())
    await assert.rejects(http.send({ method: 'GET', url: closing, timeoutMs }), { code: 'ECONNRESET' })
  })
})

describe('a long answer', () => {
  test('comes piece by piece; who stops reading closes the connection', async () => {
    const closed = Promise.withResolvers<void>()
    const url = await serving(({ socket }, response) => {
      socket.on('close', closed.resolve)
      response.write('first')
    })
    for await (const piece of http.stream({ url, idleMs: timeoutMs })) {
      assert.equal(String(piece), 'first')
      break
    }
    await closed.promise
  })

  test('that is a refusal tells its reason, and one that stands still is given up', async () => {
    const refusing = await serving((_, response) =>
      response.writeHead(410).end('{"error":{"code":"VERSION_COMPACTED","message":"gone"}}'),
    )
    const read = (url: string, idleMs = timeoutMs) => Array.fromAsync(http.stream({ url, idleMs }))
    await assert.rejects(read(refusing), { code: 'VERSION_COMPACTED', message: 'gone' })
    const stuck = await serving((_, response) => response.write('first'))
    await assert.rejects(read(stuck, 50), /nothing has come for 50 ms/)
  })
})

/** Listens, but accepts no connections: its thread sleeps. */
const ASLEEP = `
const { parentPort } = require('node:worker_threads')
const server = require('node:net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
  parentPort.postMessage(server.address().port)
  setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))
})`

test('where no connection is made nothing was sent, and that is told', async () => {
  const worker = new Worker(ASLEEP, { eval: true })
  const [port] = (await once(worker, 'message')) as [number]
  const waiting = Array.from({ length: 8 }, () => connect(port, '127.0.0.1').on('error', () => {}))
  const url = `http://127.0.0.1:${port}/`
  await assert.rejects(http.send({ method: 'POST', url, body: '{}', timeoutMs }), neverSent)
  for (const socket of waiting) socket.destroy()
  await worker.terminate()
})

test("a node's own request, and one of another route, pass while all connections for a route of its clients are held", async t => {
  const ofNode = new HttpClient({ hasPoolPerRoute: true })
  t.after(() => ofNode.close())
  const held: ServerResponse[] = []
  const full = Promise.withResolvers<void>()
  const url = await serving((request, response) => {
    if (request.url !== '/held') response.end()
    else if (held.push(response) === ROUTE_CONNECTIONS_MAX) full.resolve()
  })
  const send = (path: string, routeName: string, onBehalfOf?: string) =>
    ofNode.send({ method: 'POST', url: url + path, timeoutMs, routeName, ...(onBehalfOf && { onBehalfOf }) })
  const forwarded = Array.from({ length: ROUTE_CONNECTIONS_MAX }, () => send('held', 'createTopic', '{}'))
  await full.promise
  const beyond = send('held', 'createTopic', '{}')

  assert.equal((await send('', 'createTopic')).status, 200)
  assert.equal((await send('', 'createQueue', '{}')).status, 200)
  assert.equal(held.length, ROUTE_CONNECTIONS_MAX)
  for (const response of held) response.end()
  await Promise.all(forwarded)
  await until('the last request has come', async () => held[ROUTE_CONNECTIONS_MAX]?.end())
  await beyond
})
