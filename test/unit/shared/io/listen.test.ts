import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import fastify from 'fastify'
import { listen } from '../../../../src/shared/http/app.ts'
import { boundAddressesOf, listenAtAll } from '../../../../src/shared/io/listen.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { RequestServer } from '../../../../src/shared/io/request-server.ts'
import { freePorts } from '../../../harness/ports.ts'

const closed = (server: Server) => new Promise(resolve => server.close(resolve))

/** Every system has one of the two: macOS lacks 127.0.0.2, and many containers lack ::1. */
const SECOND = await once(createServer().listen(0, '::1').unref(), 'listening').then(
  () => '::1',
  () => '127.0.0.2',
)
const BOTH = [SECOND, '127.0.0.1']
/** It is reserved for documentation, so no machine has it. */
const NOT_OURS = '192.0.2.1'

function resolveNamesTo(t: TestContext, addresses: readonly string[]): void {
  const { mock } = t.mock.method(dns, 'lookup', async () => addresses.map(address => ({ address })))
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
}

test("Kafka's listener serves at every address of its name that the machine has, until it is closed", async t => {
  const [port] = (await freePorts(1)) as [number]
  resolveNamesTo(t, [NOT_OURS, ...BOTH])
  const server = new RequestServer({ requestBytesMax: 100, memoryBytesMax: 1_000 }, nodeClock, bytes => [
    bytes,
  ])
  await server.listen({ name: 'TEST', host: 'localhost', port })
  for (const host of BOTH) {
    const socket = connect(port, host)
    socket.write(Buffer.from([0, 0, 0, 1, 7]))
    assert.equal((await once(socket, 'data'))[0].at(-1), 7)
    socket.destroy()
  }
  await server.close()
  for (const host of BOTH)
    await assert.rejects(once(connect(port, host), 'connect'), { code: 'ECONNREFUSED' })
})

for (const name of ['localhost', 'broker.test'])
  test(`REST at ${name}: the connections of every address reach the one server that has TLS and the bounds`, async t => {
    const [port] = (await freePorts(1)) as [number]
    resolveNamesTo(t, BOTH)
    const app = fastify().get('/', async () => 'served')
    t.after(() => app.close())
    const reached: unknown[] = []
    app.server.on('connection', ({ localAddress }) => reached.push(localAddress))
    await listen(app, name, port)
    for (const host of BOTH) {
      const socket = connect(port, host)
      socket.write('GET / HTTP/1.0\r\n\r\n')
      assert.match(await text(socket), /served$/)
    }
    assert.deepEqual([reached, boundAddressesOf(app.server).map(({ address }) => address)], [BOTH, BOTH])
  })

test('a listener fails, and keeps no address, if its port is taken at one of them', async t => {
  const taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  t.after(() => closed(taken))
  resolveNamesTo(t, BOTH)
  const server = createServer()
  const { port } = taken.address() as AddressInfo
  await assert.rejects(listenAtAll(server, { host: 'localhost', port }), { code: 'EADDRINUSE' })
  assert.deepEqual(boundAddressesOf(server), [])
})
