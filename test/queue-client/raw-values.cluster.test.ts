// The data of jobs follows the JSON as bytes. Whatever way a job takes, its worker must get the same data.

import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { after, afterEach, before, test } from 'node:test'
import { CALL_BYTES_MAX } from 'dmq-wire/rest/call-frames'
import { addLine } from 'dmq-wire/rest/client/change-writer'
import { RAW_VALUES_HEADER, RAW_VALUES_TYPE } from 'dmq-wire/rest/raw-values'
import { RawContent } from 'dmq-wire/rest/record-line'
import { CallStream } from '../../packages/dmq-queue/src/call-stream.ts'
import { until } from '../harness/until.ts'
import { RawStream } from './raw-stream.ts'
import { QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const AGREED = { [RAW_VALUES_HEADER]: '1' }
const open = (headers = {}) => RawStream.open(scene.cluster.urls[0]!, headers)
const change = (stream: RawStream, queue: string, changes: object[], values = '') =>
  stream.call('changeTrackedJobs', `/queues/${queue}/tracked/change`, JSON.stringify({ changes }) + values)
const take = { take: { worker: 'w', request: '1', max: 10, lockMs: 0 } }
const addsOf = (...values: unknown[]) => values.map(value => ({ add: { value } }))

test('raw values: only text without a zero byte leaves the JSON, and only for a client that has asked', async () => {
  const stored = ['"ä"\n\\', 'a\0b', { base64: '/w==' }, '', 'last']
  for (const isAgreed of [true, false]) {
    const queue = await scene.newQueue()
    using stream = await open(isAgreed ? AGREED : {})
    await change(stream, queue, addsOf('', ...stored.slice(1, -1), ''), `\0${stored[0]}\0\0\0\0last`)
    const [json, ...values] = (await change(stream, queue, [take])).text.split('\0')
    assert.deepEqual(
      [JSON.parse(json!).results[0].taken.jobs.map(({ value }: any) => value), values],
      isAgreed
        ? [
            ['', ...stored.slice(1, -1), ''],
            [stored[0], '', '', '', 'last'],
          ]
        : [stored, []],
    )
  }
})

test('raw values: a call with more or fewer of them than jobs is refused, and adds none', async () => {
  const queue = await scene.newQueue()
  using stream = await open(AGREED)
  for (const values of ['\0a', '\0a\0b\0c']) {
    const { status, text } = await change(stream, queue, addsOf('', ''), values)
    assert.deepEqual(
      [status, JSON.parse(text).error.message],
      [400, 'the values behind the JSON of the call are not as many as its jobs'],
    )
  }
  assert.deepEqual(await scene.valuesIn(queue), [])
})

test('raw values: a plain request may have them too, but only for jobs', async () => {
  const queue = await scene.newQueue()
  const post = async (route: string, body: object, values: string) => {
    const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${queue}/${route}`
    const headers = { 'content-type': RAW_VALUES_TYPE }
    return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) + values })).status
  }
  assert.equal(await post('tracked/change', { changes: addsOf('', '2') }, '\0"ä"\0'), 200)
  assert.equal(await post('tracked/change', { changes: addsOf('', '') }, '\0a'), 400)
  assert.equal(await post('tracked/change', { changes: 'none' }, '\0a'), 400)
  assert.equal(await post('tracked/change', { changes: addsOf('') }, `\0${'\x01'.repeat(4_000_000)}`), 413)
  assert.equal(await post('tracked/read', {}, '\0a'), 400)
  assert.deepEqual(await scene.valuesIn(queue), ['ä', 2])
})

test('raw values: a job too large for a frame goes unescaped, and as JSON once that was refused', async t => {
  const queue = scene.connect().queue(await scene.newQueue())
  const calls = t.mock.method(CallStream.prototype, 'call')
  await until('a call takes the stream', () => queue.send(0).then(() => calls.mock.callCount() > 0))
  await queue.purge()
  const types: unknown[] = []
  let isRefused = false
  const note = ({ request }: any) => {
    if (!request.path.endsWith('/tracked/change')) return
    types.push(request.getHeader('content-type'))
    if (isRefused && types.at(-1) === RAW_VALUES_TYPE)
      request.setHeader('content-type', 'application/unknown')
  }
  subscribe('http.client.request.created', note)
  t.after(() => unsubscribe('http.client.request.created', note))

  const sent = ['"', 'ä', '\\'].map(character => character.repeat(CALL_BYTES_MAX))
  for (const value of sent) {
    await queue.send(value)
    isRefused = true
  }
  assert.deepEqual(types, [RAW_VALUES_TYPE, RAW_VALUES_TYPE, 'application/json', 'application/json'])
  assert.deepEqual(await scene.valuesIn(queue.name), sent)
})

for (const fate of [400, 403, 'reset'] as const)
  test(`raw values: behind a proxy that passes streams, and answers other types than JSON with ${fate}, large jobs go as JSON`, async t => {
    const node = new URL(scene.cluster.urls[0]!)
    const proxy = createServer((asked, reply) => {
      const { url: path, method, headers } = asked
      if (headers['content-type'] === RAW_VALUES_TYPE)
        return void (fate === 'reset'
          ? reply.destroy()
          : asked.resume().on('end', () => reply.writeHead(fate).end()))
      asked.pipe(
        request(node, { path, method, headers }, answer =>
          answer.pipe(reply.writeHead(answer.statusCode!, answer.headers)),
        ),
      )
    })
    proxy.on('upgrade', ({ url, headers }, socket) => {
      const onward = connect(Number(node.port), node.hostname)
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
      onward.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
      pipeline(socket, onward, socket, () => {})
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    t.after(() => proxy.close().closeAllConnections())
    const urls = [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`]
    const queue = scene.connect({ urls }).queue(await scene.newQueue())
    const calls = t.mock.method(CallStream.prototype, 'call')
    await until('a call takes the stream', () => queue.send(0).then(() => calls.mock.callCount() > 0))
    await queue.purge()
    const value = '"'.repeat(CALL_BYTES_MAX)
    await queue.send(value)
    assert.deepEqual(await scene.valuesIn(queue.name), [value])
  })

test('raw values: a sender leaves a value with a zero byte in the JSON', () => {
  assert.deepEqual([addLine({ value: 'ab' }), addLine({ value: 'a\0b' })], ['{"add":{"value":""}}\0ab', null])
})

test('raw values: a node keeps a copy of a value, and not its frame', () => {
  const frame = Buffer.alloc(CALL_BYTES_MAX, 'x')
  const { bytes } = new RawContent(frame, 10, 20)
  assert.deepEqual([`${bytes}`, bytes.buffer === frame.buffer], ['x'.repeat(10), false])
})

test('a take that prefers no headers gets none', async () => {
  const queue = await scene.newQueue()
  const headersWith = async (headers: object, request: string) => {
    const changes = [
      { add: { value: 'v', headers: [{ name: 'own', value: '1' }] } },
      { take: { ...take.take, request } },
    ]
    const response = await fetch(`${scene.cluster.urls[0]}/api/v1/storage/queues/${queue}/tracked/change`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify({ changes }),
    })
    return ((await response.json()) as any).results[1].taken.jobs[0].headers
  }
  assert.deepEqual((await headersWith({}, '1'))[0], { name: 'own', value: '1' })
  assert.deepEqual(await headersWith({ prefer: 'no-headers' }, '2'), [])
})

for (const way of ['a stream', 'the stream of an older node', 'plain requests'] as const)
  test(`raw values: a worker gets what was sent through ${way}`, async t => {
    const bodies: string[] = []
    const { call } = CallStream.prototype
    const calls = t.mock.method(
      CallStream.prototype,
      'call',
      function (this: CallStream, ...args: Parameters<typeof call>) {
        if (way !== 'a stream') this.takesRawValues = false
        bodies.push(`${args[0].body}`)
        return call.apply(this, args)
      },
    )
    const queue = scene.connect({ stream: way !== 'plain requests' }).queue(await scene.newQueue())
    const sent: unknown[] = []
    const send = (value: unknown) => queue.send(sent[sent.push(value) - 1])
    await until('a call takes the stream', async () => {
      await send('first')
      return way === 'plain requests' || calls.mock.callCount() > 0
    })
    bodies.length = 0
    await Promise.all([{ text: '"}}\0\n\\ä𝄞\ud800' }, '', null, 'x'.repeat(70_000), 0].map(send))
    // These fit a frame only while they are not escaped once more.
    await Promise.all(Array.from({ length: 4 }, () => send('"'.repeat(CALL_BYTES_MAX / 12))))
    assert.ok(bodies.every(({ length }) => length < CALL_BYTES_MAX))
    assert.equal(
      bodies.some(body => body.includes('\0')),
      way === 'a stream',
    )

    const ran: unknown[] = []
    queue.work(job => void ran.push(job.value), { ...QUIETLY, concurrency: 1 })
    await until('all have run', async () => ran.length === sent.length)
    assert.deepEqual(ran, sent)
  })
