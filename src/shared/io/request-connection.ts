import { pool } from '../base/memory-pool.ts'
import type { AcceptPriority } from './accept-priority.ts'
import type { Timer } from './clock.ts'
import type { Closing, OnClosing } from './closing.ts'
import { ConnectionDeadlines } from './connection-deadlines.ts'
import type { Client, ClientSocket, Handle, Response, ServerClock } from './request-client.ts'
import type { Claim } from './request-memory.ts'
import { type Progress, RequestOrder } from './request-order.ts'
import { RequestReader, UNAUTHENTICATED_REQUEST_BYTES_MAX } from './request-reader.ts'
import { ResponseWriter, type ResponseWriterParts, type Slot } from './response-writer.ts'

/** Requests of one connection that may wait for their answers; no more are read while so many do. */
const PIPELINED_MAX = 10

type ConnectionParts = Pick<ResponseWriterParts, 'take' | 'abandon'> & {
  readonly listener: string
  readonly clock: ServerClock
  readonly requestBytesMax: number
  readonly handle: Handle
  readonly acceptPriority: Pick<AcceptPriority, 'isHolding' | 'whenReleased'>
  /** {@link Turn.mayOverlap} */
  readonly mayOverlap: (request: Buffer) => boolean
  /** {@link RequestServerOptions.isReused} */
  readonly isReused: (request: Buffer) => boolean
  readonly claim: (length: number) => Claim
  /** Gives back the memory of a request that was read whole. */
  readonly answered: (claim: Claim) => void
  readonly closed: () => void
  readonly onClosing: OnClosing
  readonly isUnauthenticated: (client: Client) => boolean
}

/**
 * One connection of a request server. It hands the requests of its reader to the handler, in their order, and the
 * answers to its writer. It decides when the socket is read.
 */
export class Connection implements Client {
  readonly host: string
  readonly listener: string
  readonly tls: Client['tls']
  readonly #socket: ClientSocket
  readonly #parts: ConnectionParts
  readonly #reader: RequestReader
  readonly #order = new RequestOrder()
  readonly #writer: ResponseWriter
  readonly #deadlines: ConnectionDeadlines
  #isClosed = false
  /** Set when a request is answered by closing the connection. Later requests must not take effect without it. */
  #isRefusing = false
  #endsAfterAnswer = false
  /** Set while the client is throttled. */
  #throttle: { readonly until: number; readonly timer: Timer } | null = null
  readonly #whenClosed: (() => void)[] = []

  constructor(socket: ClientSocket, parts: ConnectionParts) {
    this.#socket = socket
    this.#parts = parts
    this.host = socket.remoteAddress ?? ''
    this.listener = parts.listener
    this.tls = socket.tls
    this.#deadlines = new ConnectionDeadlines(parts.clock)
    this.#reader = this.#newReader()
    this.#writer = this.#newWriter()
    if (parts.isUnauthenticated(this)) this.#deadlines.awaitLogin()
    socket.read({
      target: () => this.#reader.target(),
      took: (bytes, isInPlace) => this.#read(bytes, isInPlace),
    })
    // Requests that were read whole still take effect when the client has gone: a producer with acks=0 does not wait.
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#release())
    socket.on('drain', () => this.#resume())
  }

  #newReader(): RequestReader {
    const { clock, claim, requestBytesMax } = this.#parts
    return new RequestReader({
      socket: this.#socket,
      clock,
      claim,
      bytesMax: () => (this.isUnauthenticated ? UNAUTHENTICATED_REQUEST_BYTES_MAX : requestBytesMax),
      mayBegin: () => this.#mayBeginRequest,
      arrived: (request, memory) => this.#serve(request, memory),
      gotMemory: () => {
        this.#deadlines.noteActivity()
        this.#resume()
      },
      refused: closing => {
        this.#closeFor(closing)
        this.#isClosed = true
      },
    })
  }

  #newWriter(): ResponseWriter {
    const { clock, take, abandon } = this.#parts
    return new ResponseWriter({
      socket: this.#socket,
      clock,
      take,
      abandon,
      isOpen: () => this.isOpen,
      wrote: () => this.#resume(),
      sent: () => {
        if (!this.#reader.isInRequest) this.#deadlines.noteActivity()
      },
      ended: () => this.#stop(),
      failed: closing => this.#closeFor(closing),
    })
  }

  close(): void {
    this.#order.dropWaiting()
    this.#socket.destroy()
  }

  explain(closing: Closing): void {
    this.#parts.onClosing(closing, this.host)
  }

  #closeFor(closing: Closing): void {
    this.explain(closing)
    this.close()
  }

  get isUnauthenticated(): boolean {
    return this.#deadlines.isUnauthenticated
  }

  admit(): void {
    this.#deadlines.admit()
  }

  endAfterAnswer(): void {
    this.#endsAfterAnswer = true
    // It ends as an unauthenticated client's does, if the client does not close its side.
    this.#deadlines.awaitLogin()
  }

  whenClosed(callback: () => void): void {
    if (this.#isClosed) callback()
    else this.#whenClosed.push(callback)
  }

  get isOpen(): boolean {
    return !this.#isClosed
  }

  get sendsFiles(): boolean {
    return this.#socket.sendsFiles === true
  }

  hold(ms: number): void {
    const { clock } = this.#parts
    const until = clock.monotonic() + ms
    if (this.#isClosed || until <= (this.#throttle?.until ?? 0)) return
    this.#throttle?.timer.cancel()
    const timer = clock.timer(ms, () => {
      this.#throttle = null
      this.#resume()
    })
    this.#throttle = { until, timer }
    if (!this.#mayRead) this.#socket.pause()
  }

  get isIdle(): boolean {
    return this.#writer.isIdle && !this.#reader.isInRequest && !this.#isClosed
  }

  /** `isCrowded`: others wait for memory. */
  closeIfStalled(now: number, isCrowded: boolean): void {
    const closing = this.#deadlines.overdue(now, {
      awaitsBytes: this.#reader.isInRequest && !this.#reader.isWaitingForMemory,
      awaitsAnswer: this.#writer.pending > 0,
      isPaused: this.#socket.isPaused(),
      blocksSince: isCrowded ? Math.min(this.#reader.since, this.#writer.since) : Number.POSITIVE_INFINITY,
    })
    if (closing === null) return
    // A connection that has had its last answer is in the log already.
    if (!this.#isClosed) this.explain(closing)
    this.close()
  }

  #resume(): void {
    if (!this.#socket.isPaused()) return
    if (this.#mayRead) this.#socket.resume()
    else this.#resumeAfterAccepts()
  }

  #resumeAfterAccepts(): void {
    const { acceptPriority } = this.#parts
    if (acceptPriority.isHolding) acceptPriority.whenReleased(() => this.#resume())
  }

  get #mayBeginRequest(): boolean {
    return (
      this.#throttle === null && this.#writer.pending < PIPELINED_MAX && !this.#parts.acceptPriority.isHolding
    )
  }

  get #mayRead(): boolean {
    if (this.#isClosed) return true
    if (this.#reader.isInRequest) return !this.#reader.isWaitingForMemory
    return this.#mayBeginRequest && !this.#socket.writableNeedDrain
  }

  #read(bytes: Buffer, isInPlace: boolean): void {
    if (this.#isClosed) return
    this.#deadlines.noteActivity()
    this.#reader.read(bytes, isInPlace)
    if (this.#mayRead) return
    this.#socket.pause()
    this.#resumeAfterAccepts()
  }

  #serve(request: Buffer, claim: Claim): void {
    const slot = this.#writer.reserve(claim)
    this.#order.add({
      mayOverlap: this.#parts.mayOverlap(request),
      begin: progress => this.#begin(request, slot, progress),
      drop: () => this.#parts.answered(claim),
    })
  }

  #begin(request: Buffer, slot: Slot, { tookEffect, answered }: Progress): void {
    if (this.#isRefusing) {
      this.#parts.answered(slot.claim)
      return answered()
    }

    const began = this.isUnauthenticated ? this.#parts.clock.monotonic() : null
    const ready = (response: Response): void => {
      if (began !== null) this.#deadlines.extendLogin(this.#parts.clock.monotonic() - began)
      // After an error, a part of the handler may still be at work.
      if (response !== undefined && this.#parts.isReused(request)) pool.release(request)
      const isLast = response === undefined || this.#endsAfterAnswer
      this.#isRefusing ||= isLast
      this.#writer.fill(slot, response, isLast)
      this.#parts.answered(slot.claim)
      answered()
    }
    const response = this.#parts.handle(request, this, tookEffect, slot.loan)
    if (response instanceof Promise) response.then(ready, () => ready(undefined))
    else ready(response)
  }

  #release(): void {
    this.#parts.closed()
    this.#stop()
    for (const callback of this.#whenClosed.splice(0)) callback()
  }

  /** Stops serving. Bytes that still come are read and dropped, so that the end of the connection is noticed. */
  #stop(): void {
    this.#isClosed = true
    this.#throttle?.timer.cancel()
    this.#throttle = null
    this.#reader.stop()
    this.#writer.stop()
  }
}
