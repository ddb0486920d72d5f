import type { Socket } from 'node:net'
import { Readable } from 'node:stream'

const AHEAD_BYTES = 256 * 1024

/** Bytes as a stream that Node's servers can send. They are made as they are read; when reading stops, so does their making. */
export function byteStream(bytes: AsyncIterable<Uint8Array>): Readable {
  return Readable.from(bytes, { objectMode: false, highWaterMark: AHEAD_BYTES })
}

/** Ends the stream when nothing moves on its socket for so long. */
export function endWhenIdle(stream: Readable, socket: Socket, idleMs: number): void {
  const end = (): void => void stream.destroy(new Error(`nothing was read for ${idleMs} ms`))
  socket.setTimeout(idleMs).on('timeout', end)
  // The connection may serve other requests after this one.
  stream.once('close', () => socket.off('timeout', end))
}
