import type { Socket } from 'node:net'
import { readInPlace } from './in-place-reads.ts'
import { PooledFrames } from './pooled-frames.ts'
import { freeChunk } from './socket-chunk.ts'

/** It holds the JSON of a job and a result of the largest size, behind a page of others. */
export const FRAME_BYTES_MAX = 48 * 1024 * 1024
/** Most bytes that are queued on one stream; beyond it, frames are dropped and the sender is told. */
const QUEUED_BYTES_MAX = 16 * 1024 * 1024
/** Pieces are joined before they are written if they are shorter than this on average. */
const JOINED_BYTES_MAX = 2 * 1024

/** Time after which the other side counts as gone, if it takes none of the queued bytes. */
const STUCK_MS = 5_000
/** Time that the other side has to take the last frame before the connection is cut. */
const LAST_FRAME_MS = 2_000

/**
 * Length-prefixed frames (u32 little-endian, then the bytes) on a socket. Everything that one turn of the event loop
 * sends leaves in one write.
 */
export class FrameSocket {
  readonly #socket: Socket
  readonly #onFrame: (frame: Buffer) => void
  /** Chunks that arrived and are not delivered; joined only when a frame is whole, so that a long one is copied once. */
  #received: Buffer[] = []
  #receivedBytes = 0
  /** Number of bytes that the next step needs: a length, or a length with its frame. */
  #wantedBytes = 4
  #outgoing: Buffer[] = []
  #outgoingBytes = 0
  #queued = 0
  /** Time at which the queue was last seen empty or shorter than before. */
  #flowedAt = performance.now()
  /** A longer frame from the other side ends the stream. */
  frameBytesMax = FRAME_BYTES_MAX
  #finished = false
  #written: (() => void)[] = []
  /** Set while frames are read into the pool. */
  #pooled: PooledFrames | null = null

  /** Delivers frames from the next `data` event on. */
  constructor(socket: Socket, onFrame: (frame: Buffer) => void, onClose: (reason: string) => void) {
    this.#socket = socket
    this.#onFrame = onFrame

    let reason = 'closed by the other side'
    socket.setNoDelay(true)
    socket.setTimeout(0)

    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    // A socket of an HTTP server stays open for writing after the other side has ended it. A stream needs both directions.
    socket.on('end', () => socket.destroy())
    socket.on('error', error => {
      reason = error.message
    })
    socket.on('close', () => onClose(reason))
  }

  /** Lets frames arrive in memory of the {@link pool}, which their receiver may release. To be called before the first byte. */
  readIntoPool(): void {
    const frames = new PooledFrames({
      lengthOf: head => head.readUInt32LE(),
      isTaken: length => this.#isTaken(length),
      arrived: frame => void (this.#finished || this.#socket.destroyed || this.#onFrame(frame)),
    })
    if (readInPlace(this.#socket, frames)) this.#pooled = frames
  }

  /** Takes the bytes that arrived together with the upgrade. */
  accept(head: Buffer): void {
    if (head.length > 0) this.#receive(head)
  }

  /** Sends one frame, in one piece or several. Its bytes must not change afterwards. */
  send(...frame: readonly Buffer[]): boolean {
    return this.sendPieces(frame)
  }

  /** The same, for more pieces than a call takes. */
  sendPieces(frame: readonly Buffer[]): boolean {
    if (
      this.#socket.destroyed ||
      this.#socket.writableLength + this.#outgoingBytes > QUEUED_BYTES_MAX ||
      this.#isStuck()
    )
      return false

    if (this.#outgoing.length === 0) process.nextTick(() => this.#flush())
    const length = Buffer.allocUnsafe(4)
    const bytes = frame.reduce((sum, piece) => sum + piece.length, 0)
    length.writeUInt32LE(bytes)
    this.#outgoing.push(length)
    for (const piece of frame) this.#outgoing.push(piece)
    this.#outgoingBytes += length.length + bytes
    return true
  }

  /** Calls back when the system has the frame that was just sent. */
  whenWritten(callback: () => void): void {
    this.#written.push(callback)
  }

  /** Writes all frames in one system call. Small pieces are joined first, which is cheaper than a vector of them. Large ones are not worth copying. */
  #flush(): void {
    const isSmall = this.#outgoingBytes < this.#outgoing.length * JOINED_BYTES_MAX
    const pieces = isSmall ? [Buffer.concat(this.#outgoing)] : this.#outgoing
    this.#outgoing = []
    this.#outgoingBytes = 0
    const callbacks = this.#written.splice(0)
    const written = (): void => {
      for (const callback of callbacks) callback()
    }
    if (this.#socket.destroyed) return

    this.#socket.cork()
    for (const [i, piece] of pieces.entries())
      this.#socket.write(piece, i === pieces.length - 1 ? written : undefined)
    this.#socket.uncork()
  }

  /** True if the other host went silent and takes nothing more: then the stream to it is given up, and dialled again. */
  #isStuck(): boolean {
    const queued = this.#socket.writableLength
    if (queued === 0 || queued < this.#queued) this.#flowedAt = performance.now()
    this.#queued = queued
    if (performance.now() - this.#flowedAt < STUCK_MS) return false
    this.#socket.destroy(new Error(`took nothing for ${STUCK_MS} ms`))
    return true
  }

  close(): void {
    this.#socket.destroy()
  }

  /** Sends a last frame, takes none any more, and closes. */
  finish(frame: Buffer): void {
    this.send(frame)
    this.#finished = true
    this.#flush()
    this.#socket.setTimeout(LAST_FRAME_MS, () => this.#socket.destroy())
    this.#socket.destroySoon()
  }

  /** Ends the stream if a frame is too long. */
  #isTaken(length: number): boolean {
    if (length <= this.frameBytesMax) return true
    this.#socket.destroy(new Error(`a frame of ${length} bytes is over the limit of ${this.frameBytesMax}`))
    return false
  }

  #receive(chunk: Buffer): void {
    if (this.#finished) return
    if (this.#pooled !== null) return this.#pooled.took(chunk, false)

    this.#received.push(chunk)
    this.#receivedBytes += chunk.length
    if (this.#receivedBytes < this.#wantedBytes) return

    let rest = this.#received.length === 1 ? chunk : joined(this.#received)
    while (rest.length >= 4) {
      const length = rest.readUInt32LE(0)
      if (!this.#isTaken(length)) return
      if (rest.length < 4 + length) break

      this.#onFrame(rest.subarray(4, 4 + length))
      if (this.#socket.destroyed || this.#finished) return
      rest = rest.subarray(4 + length)
    }

    this.#received = rest.length === 0 ? [] : [rest]
    this.#receivedBytes = rest.length
    this.#wantedBytes = rest.length < 4 ? 4 : 4 + rest.readUInt32LE(0)
  }
}

function joined(chunks: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat(chunks)
  for (const chunk of chunks) freeChunk(chunk)
  return bytes
}
