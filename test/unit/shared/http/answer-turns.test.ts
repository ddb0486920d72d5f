import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { createApp } from '../../../../src/shared/http/app.ts'
import { OwnHosts } from '../../../../src/shared/http/own-hosts.ts'
import { RequestMeasures } from '../../../../src/shared/http/request-measures.ts'

/** So many of them are more than the system takes for a client that does not read. */
const ANSWER_BYTES = 512 * 1024
const REQUESTS = 100

const app = await createApp({
  title: 'test',
  version: '1',
  requests: new RequestMeasures(),
  ownHosts: new OwnHosts([]),
  metadataVersion: () => 1,
  onCrowd: () => {},
  onBug: error => assert.fail(error as Error),
})
after(() => app.close())
let made = 0
app.get('/long', () => {
  made += 1
  return String(made).padStart(ANSWER_BYTES)
})
app.get('/short', () => 'here')
await app.listen({ port: 0, host: '127.0.0.1' })
const { port } = app.server.address() as AddressInfo

const LONG = 'GET /long HTTP/1.1\r\nHost: localhost\r\n'

test('no more answers are made than the client reads, and in the end it has them all, in order', async () => {
  made = 0
  const client = connect(port, '127.0.0.1').pause()
  const asked = once(app.server, 'request')
  client.write(`${`${LONG}\r\n`.repeat(REQUESTS - 1)}${LONG}Connection: close\r\n\r\n`)
  await asked
  for (let i = 0; i < REQUESTS; i++) await (await fetch(`http://127.0.0.1:${port}/short`)).text()
  assert.ok(made < REQUESTS / 2, `${made} answers for a client that reads none`)

  const numbers = Array.from((await text(client)).matchAll(/ (\d+)(?=HTTP|$)/g), ([, number]) =>
    Number(number),
  )
  assert.deepEqual(
    numbers,
    Array.from({ length: REQUESTS }, (_, i) => i + 1),
  )
})

test('a client that has far too many requests wait is cut off', async () => {
  const client = connect(port, '127.0.0.1').on('error', () => {})
  const [server] = await once(app.server, 'connection')
  client.pause().write(`${LONG}\r\n`.repeat(REQUESTS * 10))
  await once(server, 'close')
})

test('a client that reads nothing does not stay for ever', () => {
  assert.ok(app.server.timeout > 0)
})
