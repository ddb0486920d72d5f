import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { RequestServer } from '../../../../src/shared/io/request-server.ts'

function request(bytes: number): Buffer {
  const frame = Buffer.alloc(4 + bytes)
  frame.writeInt32BE(bytes)
  return frame
}

test('a request of more than 64 KiB closes the connection of a client that has not logged in', async t => {
  const served: number[] = []
  const reasons: string[] = []
  const server = new RequestServer(
    {
      requestBytesMax: 100_000,
      memoryBytesMax: 1_000_000,
      isUnauthenticated: () => true,
      onClosing: ({ reason }) => reasons.push(reason),
    },
    nodeClock,
    bytes => {
      served.push(bytes.length)
      return [Buffer.of(1)]
    },
  )
  const socket = connect(await server.listen({ name: 'TEST', host: '127.0.0.1', port: 0 }), '127.0.0.1')
  t.after(() => server.close())
  socket.write(request(65_536))
  await once(socket, 'data')
  // The length alone decides, and unread bytes would turn the end of the connection into a reset.
  socket.write(request(65_537).subarray(0, 4))
  await once(socket, 'close')
  assert.deepEqual([served, reasons], [[65_536], ['login']])
})
