import { connect, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { readInPlace } from './in-place-reads.ts'
import { PooledFrames } from './pooled-frames.ts'
import { freeChunk } from './socket-chunk.ts'

export type Address = { readonly host: string; readonly port: number }

/** A connection to a server that is no node of this cluster. Each request has its length before it, and answers come in their order. */
export interface ForeignLink {
  readonly isOpen: boolean
  /**
   * Resolves with the answer, in memory of the pool, or with null if the server closes the connection. Rejects when no byte
   * moves for `silenceMs`. Neither request nor answer include their length.
   */
  ask(request: Buffer, silenceMs: number): Promise<Buffer | null>
  close(): void
}

/** With `tls`, the server's certificate has to name its host. */
export type DialForeign = (address: Address, tls: ConnectionOptions | null) => ForeignLink

const ANSWER_BYTES_MAX = 256 * 2 ** 20

export const dialForeign: DialForeign = (address, tls) => {
  const named = isIP(address.host) === 0 ? { servername: address.host } : {}
  return new SocketLink(tls === null ? connect(address) : connectTls({ ...address, ...named, ...tls }))
}

export class SocketLink implements ForeignLink {
  readonly #socket: Socket
  readonly #frames: PooledFrames
  readonly #waiting: PromiseWithResolvers<Buffer | null>[] = []
  /** Answers that came before anybody asked for them. */
  readonly #unclaimed: Buffer[] = []
  #hasClosed = false

  constructor(socket: Socket) {
    this.#socket = socket
    this.#frames = new PooledFrames({
      lengthOf: head => head.readUInt32BE(),
      isTaken: length => this.#isAnswer(length),
      arrived: answer => {
        if (this.#waiting.length === 0) this.#unclaimed.push(answer)
        else this.#waiting.shift()!.resolve(answer)
      },
    })
    socket.setNoDelay()
    // Until then Node may change the handle, for each address of the host.
    socket.once('connect', () => readInPlace(socket, this.#frames))
    socket.on('data', (chunk: Buffer) => {
      this.#frames.took(chunk, false)
      freeChunk(chunk)
    })
    socket.on('timeout', () => socket.destroy(new Error('it is silent')))
    // The error reaches those who wait when the socket has closed.
    socket.on('error', () => {})
    socket.on('close', () => this.#closed())
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed
  }

  ask(request: Buffer, silenceMs: number): Promise<Buffer | null> {
    this.send(request)
    if (!Number.isFinite(silenceMs)) return this.receive()
    this.#socket.setTimeout(silenceMs)
    return this.receive().finally(() => this.#waiting.length === 0 && this.#socket.setTimeout(0))
  }

  /** The request is not copied, so it must not change before it is sent. */
  send(request: Buffer): void {
    if (!this.isOpen) return
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(request.length)
    this.#socket.cork()
    this.#socket.write(length)
    this.#socket.write(request)
    this.#socket.uncork()
  }

  /** Resolves with the next answer; null: the connection has ended. */
  receive(): Promise<Buffer | null> {
    if (this.#unclaimed.length > 0 || this.#hasClosed) return Promise.resolve(this.#unclaimed.shift() ?? null)
    const waiting = Promise.withResolvers<Buffer | null>()
    this.#waiting.push(waiting)
    return waiting.promise
  }

  #closed(): void {
    this.#hasClosed = true
    const { errored } = this.#socket
    for (const { resolve, reject } of this.#waiting.splice(0)) errored ? reject(errored) : resolve(null)
  }

  #isAnswer(length: number): boolean {
    if (length <= ANSWER_BYTES_MAX) return true
    this.#socket.destroy(new Error("it does not speak Kafka's protocol, or wants TLS"))
    return false
  }

  close(): void {
    this.#socket.destroy()
  }
}
