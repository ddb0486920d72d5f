import type { Socket } from 'node:net'
import { fellBack } from '../base/fallbacks.ts'

/** With less space than this in the target, a read goes to {@link SHARED}: it can then bring the next message, too. */
const TARGET_BYTES_MIN = 16 * 1024
/** Serves all sockets, since each chunk is used up before the next read. Never all of its memory: nobody may free it. */
const SHARED = Buffer.allocUnsafeSlow(32 * 1024 + 1).subarray(1)

export type InPlaceReader = {
  /** Returns the memory where the next bytes belong; null: that is not known. */
  target(): Buffer | null
  /** Takes a chunk. `isInPlace`: it lies at the front of the target. Otherwise it is good only during this call. */
  took(chunk: Buffer, isInPlace: boolean): void
}

type Internals = Record<symbol, unknown> & { _handle?: { useUserBuffer?: (buffer: Buffer) => void } }

/**
 * Lets a socket read straight into the reader's memory, in place of `data` events with new memory for each 64 KiB.
 * Node has this as the option `onread`, but only for sockets that the program itself connects. So the same fields are
 * set here. Returns false if they are not there, or bytes have arrived already: nothing has changed then.
 *
 * With TLS, a pause stops only the socket below. What that has read already is still decrypted and delivered.
 */
export function readInPlace(socket: Socket, reader: InPlaceReader): boolean {
  const internals = socket as unknown as Internals
  const symbols = Object.getOwnPropertySymbols(socket)
  const [buffer, next, callback] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map(name =>
    symbols.find(one => one.description === name),
  )
  const handle = internals._handle
  if (handle == null || socket.readableLength > 0) return false
  if (!buffer || !next || !callback || handle.useUserBuffer === undefined) {
    fellBack('reads into own buffers')
    return false
  }

  internals[buffer] = SHARED
  internals[next] = (): Buffer => {
    const target = reader.target()
    return target !== null && target.length >= TARGET_BYTES_MIN ? target : SHARED
  }
  internals[callback] = (count: number, into: Buffer): void =>
    reader.took(into.subarray(0, count), into !== SHARED)
  handle.useUserBuffer(SHARED)
  return true
}
