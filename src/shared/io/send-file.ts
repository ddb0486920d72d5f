import { read } from 'node:fs'
import type { Socket } from 'node:net'
import { promisify } from 'node:util'
import { Semaphore } from 'dmq-wire/base/semaphore'
import type { Piece } from '../base/file-range.ts'
import { FileRange } from '../base/file-range.ts'
import { pool } from '../base/memory-pool.ts'
import { cFunction } from './libc.ts'
import { isEncrypted } from './tls/peer.ts'

/** Bytes that go the usual way when the socket is full. The end of their write says when it has space again. */
const WAITING_BYTES = 8 * 1024
/**
 * Calls that are in Node's pool of threads at a time, for all connections. koffi throws when it has 256. And the pool
 * has one queue: a longer one would hold up the syncs of the journal, which producers wait for.
 */
const CALLS_MAX = 8
/** With TLS a file is read in pieces of this size. One stays in the processor's cache until it is encrypted. */
const PIECE_BYTES = 256 * 1024
const FILE_TOO_SHORT = 'the file is shorter than its batches'

type Callback = (error: unknown, result: number) => void
type Calls = {
  readonly sendfile: {
    async(socket: number, file: number, position: [number], length: number, done: Callback): void
  }
  readonly dup: (descriptor: number) => number
  readonly close: (descriptor: number) => number
}

const readFile = promisify(read)
const pooledCalls = new Semaphore(CALLS_MAX)
let calls: Calls | null | undefined

/** True if this process can call `sendfile`: on Linux with 64 bits, with the optional package koffi. */
export function canSendFiles(): boolean {
  if (calls === undefined) calls = loadCalls()
  return calls !== null
}

function loadCalls(): Calls | null {
  const sendfile = cFunction('long sendfile(int, int, const int64_t *, size_t)')
  if (sendfile === null) return null
  return { sendfile, dup: cFunction('int dup(int)'), close: cFunction('int close(int)') } as Calls
}

/**
 * Writes pieces to a socket. Without TLS, ranges of files go from the system's cache to the socket without a copy, in a
 * thread of Node's pool: they may have to come from the disk. Nobody else may write meanwhile. Resolves early if the
 * connection has ended. Rejects if a file cannot be read.
 */
export async function sendPieces(socket: Socket, pieces: readonly Piece[]): Promise<void> {
  const send = isEncrypted(socket) ? copyRange : sendRange
  let buffers: Buffer[] = []
  for (const piece of pieces) {
    if (piece instanceof FileRange) {
      if (!(await write(socket, buffers)) || !(await send(socket, piece))) return
      buffers = []
    } else buffers.push(piece)
  }
  await write(socket, buffers)
}

/** Reads one piece after the other into the same memory, and writes it. Resolves with false if the connection has ended. */
async function copyRange(socket: Socket, { descriptor, position, length }: FileRange): Promise<boolean> {
  const memory = pool.take(Math.min(PIECE_BYTES, length))
  for (let at = 0; at < length;) {
    const wanted = Math.min(memory.length, length - at)
    const { bytesRead } = await pooledCalls.run(() => readFile(descriptor, memory, 0, wanted, position + at))
    if (bytesRead === 0) throw new Error(FILE_TOO_SHORT)
    if (!(await write(socket, [memory.subarray(0, bytesRead)]))) return false
    at += bytesRead
  }
  pool.release(memory)
  return true
}

/** Resolves with false if the connection has ended. */
async function sendRange(socket: Socket, range: FileRange): Promise<boolean> {
  const end = range.position + range.length
  for (let at = range.position; at < end;) {
    at += await pooledCalls.run(() => sendFile(socket, range.descriptor, at, end - at))
    if (at === end) break
    const bytes = Buffer.allocUnsafe(Math.min(WAITING_BYTES, end - at))
    const { bytesRead } = await pooledCalls.run(() => readFile(range.descriptor, bytes, 0, bytes.length, at))
    if (bytesRead === 0) throw new Error(FILE_TOO_SHORT)
    if (!(await write(socket, [bytes.subarray(0, bytesRead)]))) return false
    at += bytesRead
  }
  return true
}

/** Resolves with the number of bytes that the socket has taken. After any error that is 0: the usual way either works or reports it. */
async function sendFile(socket: Socket, file: number, position: number, length: number): Promise<number> {
  const { sendfile, dup, close } = calls!
  // If the socket closed during the call, its number could be another connection's by then.
  const descriptor = dup((socket as unknown as { _handle: { fd: number } | null })._handle?.fd ?? -1)
  if (descriptor < 0) return 0
  try {
    return await new Promise<number>(resolve =>
      sendfile.async(descriptor, file, [position], length, (_, count) => resolve(Math.max(count, 0))),
    )
  } finally {
    close(descriptor)
  }
}

/** Resolves when the system has these buffers, and all that was written before; with false if the connection has ended. */
function write(socket: Socket, buffers: readonly Buffer[]): Promise<boolean> {
  return new Promise(resolve => {
    const written = (error?: Error | null): void => resolve(!error && !socket.destroyed)
    if (buffers.length <= 1) return void socket.write(buffers[0] ?? Buffer.alloc(0), written)
    socket.cork()
    for (const [i, buffer] of buffers.entries())
      socket.write(buffer, i === buffers.length - 1 ? written : undefined)
    socket.uncork()
  })
}
