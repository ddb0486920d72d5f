import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { request } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { after, test } from 'node:test'
import { type FastifyReply, fastify } from 'fastify'
import { ConnectionBound } from '../../../../src/shared/http/connection-bound.ts'

const MAX = 5
const HALF_SENT =
  'POST / HTTP/1.1\r\nHost: here\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{'
const reports: number[] = []
const reasons: string[] = []
/** Emits `asked` with the reply that a slow request waits for, and `answered` when a long answer is on its way. */
const requests = new EventEmitter<{ asked: [FastifyReply]; answered: [] }>()

const app = fastify()
new ConnectionBound(
  connections => reports.push(connections),
  ({ reason }) => reasons.push(reason),
  MAX,
).watch(app)
app.get('/', () => 'here')
app.post('/', () => 'here')
app.get('/slow', (_, reply) => void requests.emit('asked', reply))
app.get('/long', async (_, reply) => {
  setImmediate(() => requests.emit('answered'))
  return reply.send(Buffer.alloc(32 * 1024 * 1024))
})
await app.listen({ port: 0, host: '127.0.0.1' })
const { port } = app.server.address() as AddressInfo

/** A connection, seen from both ends. */
type Ends = { readonly client: Socket; readonly server: Socket }
let open: Ends[] = []

/** Every test begins with it: no connection is open, and nothing is told. */
async function closeAll(): Promise<void> {
  const servers = open.map(({ server }) => server).filter(({ closed }) => !closed)
  const closed = servers.map(server => once(server, 'close'))
  for (const server of servers) server.destroy()
  await Promise.all(closed)
  open = []
  reports.length = 0
  reasons.length = 0
}

after(async () => {
  await closeAll()
  await app.close()
})

async function opened(): Promise<Ends> {
  const client = connect(port, '127.0.0.1').on('error', () => {})
  const [[server]] = await Promise.all([once(app.server, 'connection'), once(client, 'connect')])
  const ends = { client, server }
  open.push(ends)
  return ends
}

async function working(): Promise<Ends & { readonly reply: FastifyReply }> {
  const ends = await opened()
  const asked = once(requests, 'asked')
  ends.client.write('GET /slow HTTP/1.1\r\nHost: here\r\n\r\n')
  const [reply] = await asked
  return { ...ends, reply }
}

async function halfSent(): Promise<Ends> {
  const ends = await opened()
  const arrived = once(app.server, 'request')
  ends.client.write(HALF_SENT)
  await arrived
  return ends
}

async function unread(): Promise<Ends> {
  const ends = await opened()
  const answered = once(requests, 'answered')
  ends.client.pause().write('GET /long HTTP/1.1\r\nHost: here\r\n\r\n')
  await answered
  return ends
}

async function assertLetIn(): Promise<void> {
  const [response] = await once(request({ port, host: '127.0.0.1', agent: false }).end(), 'response')
  assert.equal(response.statusCode, 200)
  response.resume()
  await once(response, 'close')
}

const areClosed = (connections: readonly Ends[]): boolean[] =>
  connections.map(({ server }) => server.destroyed)

for (const [what, make] of Object.entries({ idle: opened, halfSent, unread })) {
  test(`a new client takes the place of the one that keeps the node waiting for longest: ${what}`, async () => {
    await closeAll()
    const busy = await working()
    const waiting = []
    for (let i = 1; i < MAX; i++) waiting.push(await make())
    assert.deepEqual(reports, [])

    await assertLetIn()
    assert.deepEqual(areClosed([busy, ...waiting]), [false, true, false, false, false])
    waiting.push(await make(), await make())
    assert.deepEqual(areClosed([busy, ...waiting]), [false, true, true, false, false, false, false])
    assert.deepEqual(reports, [MAX], 'it is told once')
  })
}

test('whoever has sent something since stays longer', async () => {
  await closeAll()
  const waiting = []
  for (let i = 0; i < MAX; i++) waiting.push(await halfSent())
  waiting.push(await opened())
  const { client, server } = waiting[1]!
  const { bytesRead } = server
  client.write(' ')
  while (server.bytesRead === bytesRead) await new Promise(setImmediate)

  waiting.push(await opened())
  assert.deepEqual(areClosed(waiting), [true, false, true, false, false, false, false])
})

test('a new client gets in even if the node works on all others', async () => {
  await closeAll()
  const busy = []
  for (let i = 0; i < MAX; i++) busy.push(await working())

  await assertLetIn()
  assert.deepEqual(areClosed(busy), [true, false, false, false, false])
})

test('a connection on which nothing moves is closed, unless the node works on its request', async () => {
  await closeAll()
  const busy = await working()
  const waiting = [await opened(), await halfSent(), await unread()]
  for (const { server } of [busy, ...waiting]) server.emit('timeout')
  assert.deepEqual(areClosed([busy, ...waiting]), [false, true, true, true])

  busy.reply.send('done')
  const [answer] = await once(busy.client, 'data')
  assert.match(String(answer), /^HTTP\/1.1 200 .*done$/s)
})

test('REST: a connection that is closed for a new one, or for its silence, is reported with that reason', async () => {
  await closeAll()
  for (let i = 0; i < MAX; i++) await opened()
  const { server } = await opened()
  app.server.emit('timeout', server)
  assert.deepEqual(reasons, ['too_many', 'idle'])
})
