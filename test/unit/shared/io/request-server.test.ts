import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import type { Handle, Response, ServerClock } from '../../../../src/shared/io/request-client.ts'
import { RequestServer, type RequestServerOptions } from '../../../../src/shared/io/request-server.ts'
import { TcpClientSocket } from '../../../../src/shared/io/tcp-client-socket.ts'

type Options = Partial<RequestServerOptions>

async function serve(handle: Handle, options: Options = {}, clock: ServerClock = nodeClock) {
  const server = new RequestServer(
    { requestBytesMax: 1_000, memoryBytesMax: 10_000, ...options },
    clock,
    handle,
  )
  const port = await server.listen({ name: 'TEST', host: '127.0.0.1', port: 0 })
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  return { server, port, socket }
}

/** The server sees that address. Only Linux has a second one for loopback. */
async function connectFrom(address: string, server: RequestServer): Promise<Socket> {
  const door = createServer().listen(0, '127.0.0.1')
  await once(door, 'listening')
  const client = connect((door.address() as AddressInfo).port, '127.0.0.1')
  const [socket] = await once(door, 'connection')
  door.close()
  server.accept(
    new TcpClientSocket(Object.defineProperty(socket, 'remoteAddress', { value: address }), false),
    'TEST',
  )
  return client
}

const turn = () => new Promise(resolve => setImmediate(resolve))

/** Serves requests that may overlap, and that take effect at once. */
function serveOverlapping(handle: Handle, options: Options = {}, clock: ServerClock = nodeClock) {
  const overlapping: Handle = (bytes, from, tookEffect, loan) => {
    tookEffect()
    return handle(bytes, from, tookEffect, loan)
  }
  return serve(overlapping, { ...options, mayOverlap: () => true }, clock)
}

function request(text: string): Buffer {
  const length = Buffer.alloc(4)
  length.writeInt32BE(text.length)
  return Buffer.concat([length, Buffer.from(text)])
}

/** Reads until there are `bytes` bytes, or the connection ends. */
async function received(socket: Socket, bytes = Number.POSITIVE_INFINITY): Promise<string> {
  let text = ''
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    text += chunk
    if (text.length >= bytes) break
  }
  return text
}

test('answers come in the order of the requests, whichever is ready first', async () => {
  const later: (() => void)[] = []
  const { server, socket } = await serveOverlapping(bytes => {
    const answer = [Buffer.from(`<${bytes}>`)]
    return bytes.toString() === 'b' ? answer : new Promise(resolve => later.push(() => resolve(answer)))
  })
  socket.write(Buffer.concat(['a', 'b', 'c'].map(request)))
  while (later.length < 2) await new Promise(resolve => setImmediate(resolve))
  for (const ready of later.reverse()) ready()
  assert.equal(await received(socket, 9), '<a><b><c>')
  socket.destroy()
  await server.close()
})

test('a crowd that waits to connect is let in before the requests of its first members are served', async () => {
  const CROWD = 100
  const connectionsAtRequests: number[] = []
  // Time stands still, so the hold ends only when nobody waits.
  const clock = { ...nodeClock, monotonic: () => 0 }
  const handle: Handle = bytes => {
    connectionsAtRequests.push(server.connections)
    return [bytes]
  }
  const { server, port, socket } = await serve(handle, {}, clock)
  const crowd = Array.from({ length: CROWD }, () => connect(port, '127.0.0.1'))
  for (const one of crowd) one.write(request('a'))
  await Promise.all(crowd.map(one => received(one, 1)))
  assert.deepEqual(connectionsAtRequests, Array(CROWD).fill(CROWD + 1))
  for (const one of [socket, ...crowd]) one.destroy()
  await server.close()
})

test('a request may come in any pieces, and one that wants no answer gets none', async () => {
  const { server, socket } = await serve(bytes => (bytes.toString() === 'quiet' ? null : [bytes]))
  for (const byte of Buffer.concat([request('quiet'), request('hello')])) {
    socket.write(Buffer.from([byte]))
    await new Promise(resolve => setImmediate(resolve))
  }
  assert.equal(await received(socket, 5), 'hello')
  socket.destroy()
  await server.close()
})

test('long requests arrive whole, also those that have to wait for memory or for their turn', async () => {
  const texts = Array.from({ length: 40 }, (_, i) => `${i} `.repeat(i % 2 === 0 ? 50_000 : 2_000))
  const requests: Buffer[] = []
  const answerLater: Handle = bytes => {
    requests.push(bytes)
    return new Promise(resolve => setImmediate(resolve, [Buffer.from('.')]))
  }
  const { server, socket } = await serve(answerLater, { requestBytesMax: 200_000, memoryBytesMax: 300_000 })

  socket.write(Buffer.concat(texts.map(request)))
  await received(socket, texts.length)

  assert.deepEqual(requests.map(String), texts)
  socket.destroy()
  await server.close()
})

test('a length that is not possible, and an answer that is to close, end the connection and no other', async () => {
  const { server, port, socket } = await serve(bytes => (bytes.toString() === 'x' ? undefined : [bytes]))
  for (const hostile of ['00000000', 'ffffffff', '7fffffff', '000003e9']) {
    const other = connect(port, '127.0.0.1')
    other.write(Buffer.from(hostile, 'hex'))
    assert.equal(await received(other), '')
  }
  const closed = connect(port, '127.0.0.1')
  closed.write(Buffer.concat([request('first'), request('x')]))
  assert.equal(await received(closed), 'first')
  socket.write(request('still here'))
  assert.equal(await received(socket, 10), 'still here')
  socket.destroy()
  await server.close()
})

test('who announces long requests, and sends nothing or little, keeps nobody waiting', async () => {
  const limits = { requestBytesMax: 1_000_000, memoryBytesMax: 1_000_000 }
  const { server, port, socket } = await serve(bytes => [Buffer.from(`${bytes.length}`)], limits)
  const announcing = Array.from({ length: 50 }, () => connect(port, '127.0.0.1'))
  for (const [i, other] of announcing.entries())
    other.write(Buffer.from(i < 25 ? '000f4240' : '000f4240aa', 'hex'))
  while (server.connections < 51 || server.memoryBytes < 100) await turn()

  socket.write(request('x'.repeat(900_000)))
  assert.equal(await received(socket, 6), '900000')
  assert.equal(server.memoryBytes, 100)

  for (const other of announcing) other.destroy()
  while (server.connections > 1) await turn()
  assert.equal(server.memoryBytes, 0)
  socket.destroy()
  await server.close()
})

test('half requests that have used up the memory do not wait for each other', async () => {
  let most = 0
  const { server, port, socket } = await serve(
    async bytes => {
      most = Math.max(most, server.memoryBytes)
      await turn()
      return [Buffer.from(bytes.equals(Buffer.alloc(100_000, bytes[0])) ? 'whole' : 'mixed')]
    },
    { requestBytesMax: 100_000, memoryBytesMax: 400_000 },
  )
  const crowd = Array.from({ length: 60 }, (_, i) => ({
    client: connect(port, '127.0.0.1'),
    bytes: request(String.fromCharCode(48 + i).repeat(100_000)),
  }))
  for (const { client, bytes } of crowd) client.write(bytes.subarray(0, 5_000))
  while (server.memoryBytes < 300_000) await turn()
  for (const { client, bytes } of crowd) client.write(bytes.subarray(5_000))

  const answers = await Promise.all(crowd.map(({ client }) => received(client, 5)))
  assert.deepEqual(answers, Array(60).fill('whole'))
  assert.ok(most <= 500_000, `${most} bytes at once`)
  for (const one of [socket, ...crowd.map(({ client }) => client)]) one.destroy()
  await server.close()
})

test('strangers have a budget of their own, and one address a part of it', async () => {
  const { server, port, socket } = await serve(
    (bytes, from) => {
      if (bytes.toString() === 'login') from.admit!()
      return [bytes.subarray(0, 5)]
    },
    { requestBytesMax: 100_000, memoryBytesMax: 200_000, isUnauthenticated: () => true },
  )
  const strangers = Array.from({ length: 100 }, () => connect(port, '127.0.0.1'))
  for (const one of strangers) one.write(request('x'.repeat(65_536)).subarray(0, 1_000))
  while (server.connections < 101 || server.memoryBytes < 2 ** 20) await turn()

  socket.write(request('login'))
  assert.equal(await received(socket, 5), 'login')
  socket.write(request('write'.repeat(20_000)))
  assert.equal(await received(socket, 5), 'write')
  const elsewhere = await connectFrom('203.0.113.7', server)
  elsewhere.write(request('token'.repeat(2_000)))
  assert.equal(await received(elsewhere, 5), 'token')
  assert.equal(server.memoryBytes, 2 ** 20)

  const late = connect(port, '127.0.0.1')
  late.write(request('token'.repeat(2_000)))
  for (const one of strangers) one.destroy()
  assert.equal(await received(late, 5), 'token')
  for (const one of [socket, elsewhere, late]) one.destroy()
  await server.close()
})

test('who sends more than there is memory for waits until answers have gone', async () => {
  const waiting: (() => void)[] = []
  const { server, socket } = await serveOverlapping(
    bytes => new Promise(resolve => waiting.push(() => resolve([bytes.subarray(0, 1)]))),
    { memoryBytesMax: 3_000 },
  )
  const one = request('z'.repeat(900))
  for (let i = 0; i < 50; i++) {
    socket.write(one)
    await new Promise(resolve => setImmediate(resolve))
  }
  assert.ok(waiting.length < 50, `${waiting.length} requests under way`)
  const answers = received(socket, 50)
  for (let answered = 0; answered < 50;) {
    const ready = waiting.splice(0)
    answered += ready.length
    for (const answer of ready) answer()
    await new Promise(resolve => setImmediate(resolve))
  }
  assert.equal(await answers, 'z'.repeat(50))
  socket.destroy()
  await server.close()
})

test('short requests are heard while long ones wait for memory', async () => {
  const { server, port, socket } = await serve(bytes => [bytes], {
    memoryBytesMax: 1_000_000,
    requestBytesMax: 1_000_000,
  })
  const greedy = connect(port, '127.0.0.1')
  greedy.write(request('x'.repeat(1_000_000)).subarray(0, -1))
  while (server.memoryBytes < 1_000_000) await new Promise(resolve => setImmediate(resolve))
  socket.write(request('hello'))
  assert.equal(await received(socket, 5), 'hello')
  for (const one of [greedy, socket]) one.destroy()
  await server.close()
})

test('who keeps memory that others wait for loses its connection: half a request, or an answer that is not taken', async () => {
  for (const bytes of [`000003e8${'aa'.repeat(999)}`, '00000001aa']) {
    let now = 0
    let look = (): void => {}
    const timer: ServerClock['timer'] = (_, callback) => {
      look = callback
      return { cancel() {} }
    }
    const clock = { ...nodeClock, monotonic: () => now, timer }
    // This is more than the system buffers for a client that reads nothing.
    const answer = [Buffer.alloc(50_000_000)]
    const { server, port, socket } = await serve(() => answer, { memoryBytesMax: 1_000 }, clock)
    const greedy = connect(port, '127.0.0.1')
    greedy.pause()
    greedy.write(Buffer.from(bytes, 'hex'))
    while (server.memoryBytes < 1_000) await new Promise(resolve => setImmediate(resolve))
    now = 19_000
    look()
    assert.equal(server.connections, 2)
    while (server.connections > 1) {
      now += 1_000
      look()
      await new Promise(resolve => setImmediate(resolve))
    }
    assert.ok(now < 60_000, `closed after ${now} ms`)
    assert.equal(server.memoryBytes, 0)
    for (const one of [greedy, socket]) one.destroy()
    await server.close()
  }
})

test('when there are too many connections, the oldest idle one makes room; without one nobody new is let in', async () => {
  const { server, port, socket } = await serve(
    bytes => (bytes.toString() === 'wait' ? new Promise(() => {}) : [bytes]),
    { connectionsMax: 2 },
  )
  const busy = connect(port, '127.0.0.1')
  busy.write(request('wait'))
  while (server.memoryBytes === 0) await new Promise(resolve => setImmediate(resolve))
  const next = connect(port, '127.0.0.1')
  next.write(request('hello'))
  assert.equal(await received(next, 5), 'hello')
  assert.equal(await received(socket), '')
  next.write(request('wait'))
  while (server.memoryBytes < 8) await new Promise(resolve => setImmediate(resolve))
  assert.equal(await received(connect(port, '127.0.0.1')), '')
  for (const one of [busy, next]) one.destroy()
  await server.close()
})

test('an answer that closes lets go of all that came behind it, also of a client that stays', async () => {
  const { server, port, socket } = await serve(
    async bytes => {
      if (bytes.toString() !== 'x') return null
      await new Promise(resolve => setImmediate(resolve))
    },
    { memoryBytesMax: 1_000 },
  )
  const staying = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  staying.write(Buffer.concat([request('x'), request('y'.repeat(600)), request('z'.repeat(600))]))
  assert.equal(await received(staying), '')
  assert.equal(server.memoryBytes, 0)
  for (const one of [staying, socket]) one.destroy()
  await server.close()
})

test('of many requests that come in one piece no more are under way than of others', async () => {
  let [served, underWay, most] = [0, 0, 0]
  const { server, socket } = await serveOverlapping(async bytes => {
    served += 1
    underWay += 1
    most = Math.max(most, underWay)
    await new Promise(resolve => setImmediate(resolve))
    underWay -= 1
    return [bytes]
  })
  socket.write(Buffer.concat(Array(1_000).fill(request('a'))))
  assert.equal(await received(socket, 1_000), 'a'.repeat(1_000))
  assert.deepEqual([served, most], [1_000, 10])
  socket.destroy()
  await server.close()
})

test('memory for answers is given to one after the other, and comes back', async () => {
  const { server, socket } = await serve(bytes => [bytes], { memoryBytesMax: 1_000 })
  let most = 0
  const reading = Array.from({ length: 20 }, async () => {
    const giveBack = await server.reserve(600)
    most = Math.max(most, server.memoryBytes)
    await new Promise(resolve => setImmediate(resolve))
    giveBack()
  })
  await Promise.all(reading)
  assert.deepEqual([most, server.memoryBytes], [600, 0])
  socket.destroy()
  await server.close()
})

test('memory for answers goes to those that wait, in their order', async () => {
  const { server, socket } = await serve(bytes => [bytes], { memoryBytesMax: 1_000 })
  const order: number[] = []
  const sizes = [600, 601, 100, 602, 101]
  await Promise.all(
    sizes.map(async bytes => {
      const giveBack = await server.reserve(bytes)
      order.push(bytes)
      await turn()
      giveBack()
    }),
  )
  assert.deepEqual(order, sizes)
  socket.destroy()
  await server.close()
})

test('a client that is held is answered, and heard again when its time is over', async () => {
  const timers: (() => void)[] = []
  const clock: ServerClock = {
    ...nodeClock,
    timer: (ms, callback) => {
      if (ms === 700) timers.push(() => void callback())
      return { cancel() {} }
    },
  }
  const requestTexts: string[] = []
  const { server, port, socket } = await serve(
    (bytes, from) => {
      requestTexts.push(bytes.toString())
      if (bytes.toString() === 'too much') from.hold(700)
      return [bytes]
    },
    {},
    clock,
  )
  socket.write(Buffer.concat([request('too much'), request('more')]))
  assert.equal(await received(socket, 8), 'too much')
  socket.write(request('and more'))
  const other = connect(port, '127.0.0.1')
  other.write(request('from another'))
  assert.equal(await received(other, 12), 'from another')
  assert.deepEqual(requestTexts, ['too much', 'from another'])
  for (const over of timers) over()
  assert.equal(await received(socket, 12), 'moreand more')
  other.destroy()
  socket.destroy()
  await server.close()
})

test('there is memory for answers while requests have taken all of it', async () => {
  const { server, socket } = await serve(bytes => [bytes], { memoryBytesMax: 1_000 })
  socket.write(request('x'.repeat(1_000)).subarray(0, -1))
  while (server.memoryBytes < 1_000) await new Promise(resolve => setImmediate(resolve))

  const [first, second] = [server.reserve(300), server.reserve(400)]
  const giveBack = await first
  assert.equal(server.memoryBytes, 1_300)
  giveBack()
  await second
  assert.equal(server.memoryBytes, 1_400)
  socket.destroy()
  await server.close()
})

test('a reservation for an answer can shrink to what was read', async () => {
  const { server, socket } = await serve(bytes => [bytes], { memoryBytesMax: 1_000 })
  const giveBack = await server.reserve(300)
  giveBack(100)
  assert.equal(server.memoryBytes, 100)
  giveBack()
  assert.equal(server.memoryBytes, 0)
  socket.destroy()
  await server.close()
})

test('the request of a client that has hung up counts until it is answered, or for a minute', async () => {
  let now = 0
  let look = (): void => {}
  const timer: ServerClock['timer'] = (_, callback) => {
    look = callback
    return { cancel() {} }
  }
  const waiting: ((response: Response) => void)[] = []
  const clock = { ...nodeClock, monotonic: () => now, timer }
  const { server, socket } = await serveOverlapping(
    () => new Promise(resolve => waiting.push(resolve)),
    {},
    clock,
  )
  const answerNext = async (): Promise<void> => waiting.shift()!(null)

  socket.end(Buffer.concat([request('a'.repeat(100)), request('b'.repeat(200))]))
  while (waiting.length < 2 || server.connections > 0) await new Promise(resolve => setImmediate(resolve))
  look()
  assert.equal(server.memoryBytes, 300)
  await answerNext()
  assert.equal(server.memoryBytes, 200)

  now = 61_000
  look()
  assert.equal(server.memoryBytes, 0)
  await answerNext()
  assert.equal(server.memoryBytes, 0)
  await server.close()
})

/** Serves requests by hand. Those that begin with `w` may overlap, as Produce does. */
async function serveByHand() {
  const begun = new Map<string, { tookEffect: () => void; answer: (response: Response) => void }>()
  const served = await serve(
    (bytes, _, tookEffect) => new Promise(answer => begun.set(bytes.toString(), { tookEffect, answer })),
    { mayOverlap: bytes => bytes.toString().startsWith('w') },
  )
  async function send(...texts: string[]) {
    served.socket.write(Buffer.concat(texts.map(request)))
    while (served.server.memoryBytes < texts.join('').length) await turn()
  }
  async function answer(text: string, response: Response = [Buffer.from(text)]) {
    begun.get(text)!.answer(response)
    await turn()
  }
  return { ...served, begun, send, answer, names: () => [...begun.keys()].join(' ') }
}

test('order: a write begins when the one before it has taken effect, and a read when all are answered', async () => {
  const { server, socket, begun, send, answer, names } = await serveByHand()
  await send('w1', 'w2', 'r3', 'w4')
  assert.equal(names(), 'w1')
  begun.get('w1')!.tookEffect()
  assert.equal(names(), 'w1 w2')
  await answer('w2')
  assert.equal(names(), 'w1 w2')
  await answer('w1')
  assert.equal(names(), 'w1 w2 r3')
  await answer('r3')
  await answer('w4')
  assert.equal(await received(socket, 8), 'w1w2r3w4')
  socket.destroy()
  await server.close()
})

test('order: no request takes effect behind one that closes the connection', async () => {
  const { server, socket, begun, send, names } = await serveByHand()
  await send('w1', 'w2')
  begun.get('w1')!.answer(undefined)
  assert.equal(await received(socket), '')
  assert.equal(names(), 'w1')
  assert.equal(server.memoryBytes, 0)
  await server.close()
})

test('order: requests that wait for their turn still take effect when the client has hung up', async () => {
  const { server, socket, send, answer, names } = await serveByHand()
  await send('w1', 'w2', 'r3')
  socket.destroy()
  while (server.connections > 0) await turn()
  for (const text of ['w1', 'w2', 'r3']) await answer(text, null)
  assert.equal(names(), 'w1 w2 r3')
  assert.equal(server.memoryBytes, 0)
  await server.close()
})

/** Serves with a clock that stands still. `lookAt` sets it, lets the server look for overdue clients, and returns the reasons of all closings. */
async function serveOnCue(options: Options) {
  const reasons: string[] = []
  const asked = Promise.withResolvers<() => void>()
  let now = 0
  let look = (): void => {}
  const timer: ServerClock['timer'] = (_, callback) => {
    look = callback
    return { cancel() {} }
  }
  const { server, socket } = await serve(
    bytes => new Promise(resolve => asked.resolve(() => resolve([bytes]))),
    { ...options, onClosing: ({ reason }) => reasons.push(reason) },
    { ...nodeClock, monotonic: () => now, timer },
  )
  const lookAt = (ms: number): readonly string[] => {
    now = ms
    look()
    return reasons
  }
  socket.write(request('slow'))
  return { socket, lookAt, answer: await asked.promise, [Symbol.asyncDispose]: () => server.close() }
}

for (const [reason, options, limitMs] of [
  ['idle', {}, 600_000],
  ['login', { isUnauthenticated: () => true }, 30_000],
] as const)
  test(`closing for '${reason}': the time for which a client waits for an answer does not count`, async () => {
    await using served = await serveOnCue(options)
    const { socket, lookAt, answer } = served
    assert.deepEqual(lookAt(2 * limitMs), [])
    answer()
    assert.equal(await received(socket, 4), 'slow')
    assert.deepEqual(lookAt(3 * limitMs), [])
    assert.deepEqual(lookAt(3 * limitMs + 1), [reason])
    assert.equal(await received(socket), '')
  })
