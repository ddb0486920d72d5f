import { pool } from '../base/memory-pool.ts'
import { beginsTls, type Closing, TLS_AT_PLAIN_PORT } from './closing.ts'
import type { ClientSocket, ServerClock } from './request-client.ts'
import type { Claim } from './request-memory.ts'

const LENGTH_BYTES = 4
const NO_BYTES = Buffer.alloc(0)
/** A request gets a buffer of its whole length once it may fill this share of it. Pages cost nothing until they are written, and a copy is saved. */
const WHOLE_BUFFER_SHARE = 1 / 32
/** Longest request of a client that has not authenticated yet. */
export const UNAUTHENTICATED_REQUEST_BYTES_MAX = 64 * 1024

export type RequestReaderParts = {
  readonly socket: Pick<ClientSocket, 'pause' | 'unshift'>
  readonly clock: Pick<ServerClock, 'monotonic'>
  /** Returns the length that the next request may have. */
  readonly bytesMax: () => number
  readonly claim: (length: number) => Claim
  /** False: the next request stays in the socket for now. */
  readonly mayBegin: () => boolean
  readonly arrived: (request: Buffer, claim: Claim) => void
  /** Called when a request has the memory that it waited for. */
  readonly gotMemory: () => void
  /** Called when four bytes are no length of a request. Nothing more is read. */
  readonly refused: (closing: Closing) => void
}

/** A request that is being read. `buffer` has the `read` bytes so far, and space for all that `claim` allows. */
type Arriving = { readonly length: number; readonly claim: Claim; buffer: Buffer; read: number }

/** Cuts the bytes of a connection into requests, each of which begins with its length. It takes memory as their bytes arrive. */
export class RequestReader {
  readonly #parts: RequestReaderParts
  readonly #length = Buffer.alloc(LENGTH_BYTES)
  #lengthRead = 0
  #request: Arriving | null = null
  #isWaitingForMemory = false
  #since = Number.POSITIVE_INFINITY
  #isStopped = false

  constructor(parts: RequestReaderParts) {
    this.#parts = parts
  }

  /** True if a request has begun, and is not whole yet. */
  get isInRequest(): boolean {
    return this.#request !== null
  }

  get isWaitingForMemory(): boolean {
    return this.#isWaitingForMemory
  }

  /** Time since which the client has kept memory with half a request; infinity: it keeps none, or the node makes it wait. */
  get since(): number {
    return this.#since
  }

  /** {@link InPlaceReader.target} */
  target(): Buffer | null {
    if (this.#request === null) return null
    const { buffer, read, claim } = this.#request
    return buffer.subarray(read, claim.bytes)
  }

  /** {@link InPlaceReader.took}. Bytes that cannot be taken now go back into the socket, which is paused. */
  read(bytes: Buffer, isInPlace: boolean): void {
    for (let at = 0; at < bytes.length && !this.#isStopped;) {
      if (this.#request === null && !this.#parts.mayBegin()) return this.#putBack(bytes.subarray(at))
      if (this.#request === null) at += this.#readLength(bytes, at)
      else if (isInPlace) at += this.#grew(this.#request, bytes.length)
      else if (this.#hasMemory(this.#request, bytes.length - at))
        at += this.#readPart(this.#request, bytes, at)
      else return this.#putBack(bytes.subarray(at))
    }
  }

  /** Drops the half request, and all bytes that still come. */
  stop(): void {
    this.#isStopped = true
    this.#isWaitingForMemory = false
    this.#since = Number.POSITIVE_INFINITY
    this.#request?.claim.giveBack()
    this.#request = null
  }

  #putBack(bytes: Buffer): void {
    this.#parts.socket.pause()
    this.#parts.socket.unshift(bytes)
  }

  #readLength(bytes: Buffer, at: number): number {
    const count = bytes.copy(this.#length, this.#lengthRead, at)
    this.#lengthRead += count
    if (this.#lengthRead < LENGTH_BYTES) return count

    const length = this.#length.readInt32BE()
    const bytesMax = this.#parts.bytesMax()
    if (length <= 0 || length > bytesMax) {
      this.stop()
      this.#parts.refused(closingAt(this.#length, bytesMax))
      return count
    }

    this.#request = { length, claim: this.#parts.claim(length), buffer: NO_BYTES, read: 0 }
    this.#since = this.#parts.clock.monotonic()
    this.#lengthRead = 0
    return count
  }

  /** Takes memory for so many more bytes. False: the request waits for it, and that time is not the client's. */
  #hasMemory({ length, claim, read }: Arriving, count: number): boolean {
    const needed = Math.min(length, read + count)
    if (needed <= claim.bytes || claim.grow(needed, () => this.#gotMemory())) return true
    this.#isWaitingForMemory = true
    this.#since = Number.POSITIVE_INFINITY
    return false
  }

  #gotMemory(): void {
    this.#isWaitingForMemory = false
    this.#since = this.#parts.clock.monotonic()
    this.#parts.gotMemory()
  }

  #readPart(request: Arriving, bytes: Buffer, at: number): number {
    const { length, claim, buffer, read } = request
    if (buffer.length < claim.bytes) {
      request.buffer = pool.take(claim.bytes >= WHOLE_BUFFER_SHARE * length ? length : claim.bytes)
      if (read > 0) {
        buffer.copy(request.buffer, 0, 0, read)
        pool.release(buffer)
      }
    }
    return this.#grew(request, bytes.copy(request.buffer, read, at))
  }

  /** Notes that so many more bytes of the request are there, and returns their number. */
  #grew(request: Arriving, count: number): number {
    request.read += count
    if (request.read === request.length) {
      this.#request = null
      this.#since = Number.POSITIVE_INFINITY
      this.#parts.arrived(request.buffer, request.claim)
    }
    return count
  }
}

/** Says what a client means whose first four bytes are no length of a request. */
function closingAt(start: Buffer, bytesMax: number): Closing {
  if (beginsTls(start)) return TLS_AT_PLAIN_PORT
  if (/^(GET |POST|PUT |HEAD|PATC|DELE|OPTI|PRI )$/.test(start.toString('latin1')))
    return {
      reason: 'wrong_protocol',
      text: "it speaks HTTP, and this port speaks Kafka's protocol. The REST API has a port of its own",
    }
  const length = start.readInt32BE()
  if (length <= 0)
    return {
      reason: 'malformed',
      text: `a request begins with its length, and this one with ${length}. Is it a client of Kafka?`,
    }
  if (bytesMax === UNAUTHENTICATED_REQUEST_BYTES_MAX)
    return {
      reason: 'login',
      text: `it has not logged in, and its request has ${length} bytes; the limit is ${bytesMax} until then`,
    }
  return {
    reason: 'too_large',
    text: `its request has ${length} bytes, and the limit is ${bytesMax}. Lower max.request.size or message.max.bytes of the client`,
  }
}
