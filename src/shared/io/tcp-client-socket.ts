import type { Socket } from 'node:net'
import type { Piece } from '../base/file-range.ts'
import type { InPlaceReader } from './in-place-reads.ts'
import { readInPlace } from './in-place-reads.ts'
import type { ClientSocket } from './request-client.ts'
import { canSendFiles, sendPieces } from './send-file.ts'
import { freeChunk } from './socket-chunk.ts'
import { isEncrypted, peerOf } from './tls/peer.ts'

/** The connection of a client over TCP. It reads in place, and sends files, where Node and the system allow that. */
export class TcpClientSocket implements ClientSocket {
  readonly remoteAddress: string | undefined
  readonly tls: ClientSocket['tls']
  readonly #socket: Socket
  readonly #maySendFiles: boolean
  /** Null: the socket delivers `data` events, and keeps what was put back by itself. */
  #reader: InPlaceReader | null = null
  /** The bytes that were put back, and those that TLS has delivered since. */
  readonly #putBack: Buffer[] = []
  #isPaused = false

  constructor(socket: Socket, maySendFiles: boolean) {
    this.#socket = socket
    this.#maySendFiles = maySendFiles
    this.tls = isEncrypted(socket) ? { peer: peerOf(socket) } : undefined
    this.remoteAddress = socket.remoteAddress
  }

  get writableNeedDrain(): boolean {
    return this.#socket.writableNeedDrain
  }

  get sendsFiles(): boolean {
    return this.#maySendFiles && (this.tls !== undefined || canSendFiles())
  }

  read(reader: InPlaceReader): void {
    // Bytes that were put back come first, so no read may be under way into the place where they belong.
    const guarded: InPlaceReader = {
      target: () => (this.#putBack.length === 0 ? reader.target() : null),
      took: (chunk, isInPlace) => {
        if (this.#putBack.length === 0) reader.took(chunk, isInPlace)
        else this.#putBack.push(Buffer.from(chunk))
      },
    }
    if (readInPlace(this.#socket, guarded)) this.#reader = reader
    else
      this.#socket.on('data', (chunk: Buffer) => {
        reader.took(chunk, false)
        if (!this.#isPaused) freeChunk(chunk)
      })
    this.#socket.resume()
  }

  on(event: 'error' | 'close' | 'drain', listener: () => void): void {
    this.#socket.on(event, listener)
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (this.#putBack.length === 0) this.#socket.resume()
    else process.nextTick(() => this.#deliver())
  }

  #deliver(): void {
    if (this.#putBack.length === 0) return
    while (this.#putBack.length > 0 && !this.#isPaused && !this.#socket.destroyed)
      this.#reader!.took(this.#putBack.shift()!, false)
    if (this.#putBack.length > 0) return
    this.#socket.allowHalfOpen = false
    if (this.#socket.readableEnded) this.#socket.end()
    else if (!this.#isPaused) this.#socket.resume()
  }

  unshift(bytes: Buffer): void {
    if (this.#reader === null) return this.#socket.unshift(bytes)
    this.#putBack.unshift(Buffer.from(bytes))
    // TLS tells of the client's end at once. Its last requests must still be served.
    this.#socket.allowHalfOpen = true
  }

  cork(): void {
    this.#socket.cork()
  }

  uncork(): void {
    this.#socket.uncork()
  }

  write(bytes: Buffer, written?: () => void): void {
    this.#socket.write(bytes, written)
  }

  sendPieces(pieces: readonly Piece[]): Promise<void> {
    return sendPieces(this.#socket, pieces)
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}
