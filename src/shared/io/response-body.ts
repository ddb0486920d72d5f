import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { finished } from 'node:stream/promises'
import { readInPlace } from './in-place-reads.ts'
import { freeChunk } from './socket-chunk.ts'

/** Serves all sockets: the HTTP parser has copied what it needs before the next read. */
let scratch: Buffer | undefined
const SCRATCH_BYTES = 256 * 1024
const readingInPlace = new WeakSet<Socket>()

function reuseMemoryOf(socket: Socket): void {
  if (readingInPlace.has(socket)) return
  const reader = {
    target: () => (scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES)),
    took: (chunk: Buffer) => void socket.emit('data', chunk),
  }
  if (readInPlace(socket, reader)) readingInPlace.add(socket)
}

/**
 * Copies the body of an HTTP response into `target`, without its first `skipped` bytes. Resolves with how many bytes it has filled.
 *
 * Node takes new memory twice for each piece: in the socket, and in the HTTP parser. Left to the garbage collector, they cost a
 * collection of the whole heap for each 11 MB.
 */
export async function readInto(target: Buffer, body: IncomingMessage, skipped: number): Promise<number> {
  if (body.socket && !body.complete) reuseMemoryOf(body.socket)
  let at = 0
  let filled = 0
  body.on('data', (chunk: Buffer) => {
    if (at <= skipped + filled) filled += chunk.subarray(skipped + filled - at).copy(target, filled)
    at += chunk.length
    freeChunk(chunk)
  })
  await finished(body)
  return filled
}
