import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { after, afterEach, before, test } from 'node:test'
import {
  CALL_BYTES_MAX,
  CALL_STREAM,
  FrameReader,
  frameOf,
  OPEN_CALLS_MAX,
  SEND_PLAINLY,
  STREAMED_ROUTES,
} from 'dmq-wire/rest/call-frames'
import { CallStream } from '../../packages/dmq-queue/src/call-stream.ts'
import type { Queue } from '../../packages/dmq-queue/src/index.ts'
import { bundleQueue } from '../../scripts/bundle-libraries.ts'
import * as routes from '../../src/shared/protocol/rest/routes.ts'
import { TcpProxy } from '../harness/tcp-proxy.ts'
import { until, within } from '../harness/until.ts'
import { metricAt, RawStream } from './raw-stream.ts'
import { PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
let url: string
before(async () => {
  scene = await Scene.start()
  url = scene.cluster.urls[0]!
})
afterEach(async () => {
  await scene.clear()
  await until('all streams are closed', async () => (await streams()) === 0)
})
after(() => scene?.[Symbol.asyncDispose]())

const streams = () => metricAt(url, 'dmq_http_call_streams')

/** Sends until a job has gone over a stream. Resolves with all that it has sent. */
async function warmUp(queue: Queue<unknown>, calls: { mock: { callCount(): number } }): Promise<unknown[]> {
  const [sent, before] = [[] as unknown[], calls.mock.callCount()]
  await until('a call takes the stream', async () => {
    await queue.send(sent[sent.push('warm') - 1])
    return calls.mock.callCount() > before
  })
  return sent
}

test('frames: are read whole, wherever the bytes are cut', () => {
  const bodies = ['', 'ä€𝄞', 'x'.repeat(300)]
  const bytes = Buffer.concat(bodies.map((body, id) => frameOf([id, 'route', '/päth'], body)))
  for (let size = 1; size <= bytes.length; size++) {
    const [reader, read] = [new FrameReader(1_000), [] as unknown[]]
    for (let at = 0; at < bytes.length; at += size) {
      reader.push(bytes.subarray(at, at + size))
      for (let frame = reader.next(); frame; frame = reader.next()) read.push([frame.head, `${frame.body}`])
    }
    assert.deepEqual(
      [read, reader.isInFrame],
      [bodies.map((body, id) => [[id, 'route', '/päth'], body]), false],
    )
  }
})

test('frames: past the budget for unfinished ones, the stream with the oldest is closed', async () => {
  const part = frameOf([1, 'writeRecords', '/records/x'], ' '.repeat(CALL_BYTES_MAX - 100)).subarray(0, -1)
  const open = async () => {
    const stream = await RawStream.open(url)
    stream.socket.write(part)
    return stream
  }
  const all = []
  for (let i = 0; i < 140; i++) all.push(await open())
  await until('128 are left', async () => (await streams()) === 128)
  await within('the first is closed', all[0]!.closed())
  for (const stream of all) stream[Symbol.dispose]()
})

test('stream: carries the calls of senders and workers, which count as requests; a large call goes plainly', async t => {
  const calls = t.mock.method(CallStream.prototype, 'call')
  const name = await scene.newQueue()
  const queue = scene.connect({ stream: true }).queue(name)
  const sent = await warmUp(queue, calls)
  const write = routes.changeTrackedJobs
  const writes = () => metricAt(url, 'dmq_http_requests_total', write.path)
  const [counted, streamed] = [await writes(), calls.mock.callCount()]
  for (const value of ['a', 'b'.repeat(CALL_BYTES_MAX), 'c']) await queue.send(sent[sent.push(value) - 1])
  assert.deepEqual([calls.mock.callCount() - streamed, await streams()], [2, 1])
  await until('all three are counted', async () => (await writes()) === counted + 3)

  const ran: unknown[] = []
  const worker = queue.work(job => void ran.push(job.value), QUIETLY)
  await until('all jobs have run', async () => ran.length === sent.length)
  await worker.stop()
  assert.deepEqual(ran.sort(), sent.sort())
  const names = new Set(calls.mock.calls.map(({ arguments: [request] }) => request!.route.name))
  assert.deepEqual(names, new Set(['acknowledgeJobs', 'receiveJobs', write.name]))
})

test('stream: is not used with stream: false, nor behind a proxy that does not upgrade', async t => {
  const calls = t.mock.method(CallStream.prototype, 'call')
  const [name, relay] = [await scene.newQueue(), await scene.relay()]
  for (const options of [{ stream: false }, { stream: true, urls: relay.url }]) {
    const queue = scene.connect(options).queue(name)
    for (let i = 0; i < 10; i++) await queue.send(i)
  }
  assert.deepEqual([calls.mock.callCount(), await streams(), (await scene.valuesIn(name)).length], [0, 0, 20])
})

test('stream: a job whose response is lost with it is stored once, and a new stream follows', async t => {
  const calls = t.mock.method(CallStream.prototype, 'call')
  const proxy = await TcpProxy.to(Number(new URL(url).port))
  t.after(() => proxy.close())
  const name = await scene.newQueue()
  const queue = scene.connect({ stream: true, urls: `http://localhost:${proxy.port}` }).queue(name)
  const sent = await warmUp(queue, calls)

  proxy.silence({ there: true, back: false })
  const sending = queue.send(sent[sent.push('unanswered') - 1])
  await until('it is stored', async () => (await scene.valuesIn(name)).includes('unanswered'))
  proxy.heal()
  await sending
  sent.push(...(await warmUp(queue, calls)))
  assert.deepEqual((await scene.valuesIn(name)).sort(), sent.sort())
})

function mockSocket(written = (_frame: Buffer) => {}): any {
  const write = (frame: Buffer, _: unknown, done: () => void) => {
    written(frame)
    done()
  }
  const socket: any = Object.assign(new Duplex({ read() {}, write }), {
    bytesRead: 0,
    setNoDelay: () => socket,
    setTimeout: () => socket,
    unref() {},
  })
  return socket
}

test('stream: a call waits while the node responds to pings, and ends after two that it does not', async () => {
  let [pings, silences] = [0, 0]
  const socket = mockSocket(frame => {
    if (frame.includes('ping') && ++pings <= 5) socket.bytesRead += 1
  })
  const stream = new CallStream(socket, Buffer.alloc(0), () => (silences += 1), 6)
  const call = stream.call({ route: { name: 'receiveJobs' }, path: '/' } as any, PATIENTLY.withinMs)
  await assert.rejects(call, /silent for 6 ms/)
  assert.deepEqual([pings, silences, stream.isOver], [7, 1, true])
})

test('stream: a silent call ends alone, unless nothing else came either', async () => {
  const socket = mockSocket()
  let silences = 0
  const stream = new CallStream(socket, Buffer.alloc(0), () => (silences += 1), PATIENTLY.withinMs)
  const call = (timeoutMs: number) =>
    stream.call({ route: { name: 'receiveJobs' }, path: '/' } as any, timeoutMs)

  const [answered, silent] = [call(PATIENTLY.withinMs), call(1)]
  socket.bytesRead += 1
  await assert.rejects(silent, /silent for 1 ms/)
  assert.deepEqual([stream.isOver, silences], [false, 0])

  const [unanswered, pong] = [call(1), frameOf([0, SEND_PLAINLY, {}])]
  socket.bytesRead += pong.length
  socket.emit('data', pong)
  await assert.rejects(unanswered, /silent for 1 ms/)
  assert.deepEqual([stream.isOver, silences, socket.destroyed], [true, 1, false])
  socket.push(frameOf([1, 200, {}], '{"records":[]}'))
  assert.deepEqual([(await answered).body, socket.destroyed], [{ records: [] }, true])
})

test('stream: a receive that its caller gives up takes no job, nor does one whose stream is closed', async () => {
  const name = await scene.newQueue()
  const path = `/queues/${name}/receive`
  using stream = await RawStream.open(url)
  const id = stream.send('receiveJobs', path, { waitMs: 60_000 })
  stream.socket.write(frameOf([id]))
  assert.deepEqual(JSON.parse((await stream.responseTo(id)).text).records, [])

  const other = await RawStream.open(url)
  other.send('receiveJobs', path, { waitMs: 60_000 })
  await other.call('receiveJobs', path, {})
  other.socket.destroy()
  await until('the node has seen that', async () => (await streams()) === 1)
  await stream.call('writeRecords', `/records/${name}`, '{"value":"1"}')
  const { records } = JSON.parse((await stream.call('receiveJobs', path, { waitMs: 60_000 })).text)
  assert.deepEqual([records.length, records[0].deliveryCount], [1, 1])
})

test('stream: answers a call as HTTP answers the same request', async () => {
  const name = await scene.newQueue()
  const receive = `/queues/${name}/receive`
  using stream = await RawStream.open(url)
  for (const [route, path, body] of [
    ['receiveJobs', receive, '{}'],
    ['receiveJobs', `/queues/-/receive?name=${name}`, '{}'],
    ['receiveJobs', receive, '{"max":"1"}'],
    ['receiveJobs', receive, '{"max":1'],
    ['receiveJobs', receive, '[]'],
    ['receiveJobs', receive, '{"__proto__":{"max":1}}'],
    ['receiveJobs', `${receive}?name=a&name=b`, '{}'],
    ['receiveJobs', '/queues/n%C3%B6ne/receive', '{}'],
    ['receiveInOrder', '/jobs/receive', '{"queues":[]}'],
    ['acknowledgeJobs', `/queues/${name}/acknowledge`, '{"accept":["x"]}'],
    ['writeRecords', '/records/none', '{"value":"1"}'],
    ['writeRecords', `/records/${name}?firstAttempt=perhaps`, '{"value":"1"}'],
    ['writeRecords', `/records/${name}`, 'no JSON'],
    ['sendUniqueJobs', `/schedules/${name}.scheduled/unique`, '{}'],
  ] as const) {
    const type = route === 'writeRecords' ? 'application/x-ndjson' : 'application/json'
    const plain = await fetch(`${url}/api/v1/storage${path}`, {
      method: 'POST',
      body,
      headers: { 'content-type': type },
    })
    const { status, text, headers } = await stream.call(route, path, body)
    assert.deepEqual([status, text], [plain.status, await plain.text()], `${path} ${body}`)
    assert.match(headers['x-metadata-version']!, /^\d+$/)
  }
  for (const path of [
    '/queues/receive',
    '/queues/%ZZ/receive',
    `/queues/${'a'.repeat(1_001)}/receive`,
    '/jobs/receive',
  ])
    assert.match((await stream.call('receiveJobs', path, {})).text, /expected \/queues\/:groupId\/receive/)
})

test('stream: sends other routes and calls past its limit to plain requests', async () => {
  const name = await scene.newQueue()
  using stream = await RawStream.open(url)
  assert.equal((await stream.call('deleteRecords', `/records/${name}`, '')).status, SEND_PLAINLY)
  const wait = () => stream.send('receiveJobs', `/queues/${name}/receive`, { waitMs: 60_000 })
  const waiting = Array.from({ length: OPEN_CALLS_MAX }, wait)
  assert.equal((await stream.responseTo(wait())).status, SEND_PLAINLY)
  assert.ok(waiting.every(id => !stream.responses.has(id)))
})

test('stream: a client whose waiting workers fill one opens another', async t => {
  const calls = t.mock.method(CallStream.prototype, 'call')
  const connection = scene.connect({ stream: true })
  const busy = connection.queue(await scene.newQueue())
  await warmUp(busy, calls)
  const idle = connection.queue(await scene.newQueue())
  for (let i = 0; i < OPEN_CALLS_MAX + 1; i++) idle.work(() => {}, QUIETLY)
  await until('calls have taken two streams', async () => {
    await busy.send('beside them')
    return new Set(calls.mock.calls.map(call => call.this)).size > 1
  })
  assert.equal(await streams(), 2)
})

test('stream: is refused for another protocol or host, and closed for what is no frame', async () => {
  await assert.rejects(RawStream.open(url, { upgrade: 'websocket' }), {
    status: 400,
    message: `the header Upgrade is "websocket"; expected ${CALL_STREAM.protocol}`,
  })
  await assert.rejects(RawStream.open(url, { host: 'another.example' }), { status: 403 })
  const waits = frameOf([1, 'receiveJobs', `/queues/${await scene.newQueue()}/receive`], '{"waitMs":60000}')
  for (const bytes of [
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    frameOf([1, 'writeRecords', '/records/t'], 'x'.repeat(CALL_BYTES_MAX)).subarray(0, 100),
    frameOf({ id: 1 } as any),
    Buffer.concat([waits, waits]),
  ]) {
    const stream = await RawStream.open(url)
    stream.socket.write(bytes)
    await within('the node closes it', stream.closed())
  }
})

test('the library as it is published opens a stream, and each streamed name is a route', async t => {
  const names = Object.values(routes).map(({ name }) => name)
  assert.deepEqual(
    [...STREAMED_ROUTES].filter(name => !names.includes(name)),
    [],
  )

  const folder = mkdtempSync(join(tmpdir(), 'dmq-queue-'))
  t.after(() => rmSync(folder, { recursive: true }))
  await bundleQueue([folder])
  const dmq = createRequire(import.meta.url)(join(folder, 'index.cjs')).connect({ urls: [url] })
  try {
    await scene.createQueue('bundled')
    await dmq.queue('bundled').send('a')
    await until('a stream is open', async () => (await streams()) === 1)
    await dmq.queue('bundled').send('b')
    assert.deepEqual((await scene.valuesIn('bundled')).sort(), ['a', 'b'])
  } finally {
    await dmq.close()
  }
})
