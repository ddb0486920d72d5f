import { read } from 'node:fs'
import { createRequire } from 'node:module'
import type { Socket } from 'node:net'
import { promisify } from 'node:util'
import type { Piece } from '../base/file-range.ts'
import { FileRange } from '../base/file-range.ts'

/** Bytes that go the usual way when the socket is full. The end of their write says when it has room again. */
const WAITING_BYTES = 8 * 1024

type Callback = (error: unknown, result: number) => void
type Calls = {
  readonly sendfile: {
    async(socket: number, file: number, position: [number], length: number, done: Callback): void
  }
  readonly dup: (descriptor: number) => number
  readonly close: (descriptor: number) => number
}
type Koffi = { load(library: null): { func(declaration: string): unknown } }

let calls: Calls | null | undefined

/** True if this process can call `sendfile`: on Linux with 64 bits, with the optional package koffi. */
export function canSendFiles(): boolean {
  if (calls === undefined) calls = loadCalls()
  return calls !== null
}

function loadCalls(): Calls | null {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  try {
    const libc = (createRequire(import.meta.url)('koffi') as Koffi).load(null)
    return {
      sendfile: libc.func('long sendfile(int, int, const int64_t *, size_t)'),
      dup: libc.func('int dup(int)'),
      close: libc.func('int close(int)'),
    } as Calls
  } catch {
    return null
  }
}

/**
 * Writes pieces to a socket without TLS. Ranges of files go from the system's cache to the socket without a copy, in a
 * thread of Node's pool: they may have to come from the disk. Nobody else may write meanwhile. Rejects if the
 * connection has ended, or a file cannot be read.
 */
export async function sendPieces(socket: Socket, pieces: readonly Piece[]): Promise<void> {
  const { dup, close } = calls!
  // If the socket closed during a call, its number could be another connection's by then.
  const descriptor = dup((socket as unknown as { _handle: { fd: number } | null })._handle?.fd ?? -1)
  try {
    let buffers: Buffer[] = []
    for (const piece of pieces) {
      if (piece instanceof FileRange) {
        await write(socket, buffers)
        buffers = []
        await sendRange(socket, descriptor, piece)
      } else buffers.push(piece)
    }
    await write(socket, buffers)
  } finally {
    if (descriptor >= 0) close(descriptor)
  }
}

async function sendRange(socket: Socket, descriptor: number, range: FileRange): Promise<void> {
  const end = range.position + range.length
  for (let at = range.position; at < end; ) {
    // Whatever the error, the usual way either works or reports it.
    at += await new Promise<number>(resolve =>
      calls!.sendfile.async(descriptor, range.descriptor, [at], end - at, (_, count) =>
        resolve(count > 0 ? count : 0),
      ),
    )
    if (at === end) return
    const bytes = Buffer.allocUnsafe(Math.min(WAITING_BYTES, end - at))
    const { bytesRead } = await promisify(read)(range.descriptor, bytes, 0, bytes.length, at)
    if (bytesRead === 0) throw new Error('the file is shorter than its batches')
    await write(socket, [bytes.subarray(0, bytesRead)])
    at += bytesRead
  }
}

/** Resolves when the system has these buffers, and all that was written before. */
function write(socket: Socket, buffers: readonly Buffer[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const written = (error?: Error | null): void => (error || socket.destroyed ? reject(error) : resolve())
    if (buffers.length <= 1) return void socket.write(buffers[0] ?? Buffer.alloc(0), written)
    socket.cork()
    for (const [i, buffer] of buffers.entries())
      socket.write(buffer, i === buffers.length - 1 ? written : undefined)
    socket.uncork()
  })
}
