import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { FrameSocket } from '../../../../src/shared/io/frame-socket.ts'

/** Sizes around that of a socket's chunk, and of pieces that are joined. */
const SIZES = [0, 1, 2_047, 16_384, 65_532, 65_536, 65_532, 3, 1_000_000, 65_530, 200_000, 5]

async function connectedSockets(): Promise<[Socket, Socket]> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')

  const dialled = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [accepted] = await once(server, 'connection')
  server.close()
  return [dialled, accepted]
}

for (const isOneByOne of [true, false])
  test(`frames of any size arrive whole, and stay whole: sent ${isOneByOne ? 'one by one' : 'together'}`, async () => {
    const [dialled, accepted] = await connectedSockets()
    const received: Buffer[] = []
    let arrival = Promise.withResolvers<void>()
    const receive = (frame: Buffer): void => {
      received.push(frame)
      arrival.resolve()
      arrival = Promise.withResolvers()
    }
    const ignore = (): void => {}
    const [sender, receiver] = [
      new FrameSocket(dialled, ignore, ignore),
      new FrameSocket(accepted, receive, ignore),
    ]

    const frames = SIZES.map((bytes, i) => Buffer.alloc(bytes, `frame ${i} `))
    for (const frame of frames) {
      assert.ok(sender.send(frame.subarray(0, 10), frame.subarray(10)))
      if (isOneByOne) await arrival.promise
    }
    while (received.length < frames.length) await arrival.promise

    assert.deepEqual(received, frames)
    sender.close()
    receiver.close()
  })
