import { messageOf } from 'dmq-wire/base/errors'
import { FileRange, type Piece } from '../base/file-range.ts'
import { Loan } from '../base/memory-pool.ts'
import type { Closing } from './closing.ts'
import type { ClientSocket, Response, ServerClock } from './request-client.ts'
import type { Claim } from './request-memory.ts'

/** An answer of this size or more is *long*: it counts against the limit of memory until the operating system has taken it. */
const LONG_ANSWER_BYTES = 64 * 1024

export type ResponseWriterParts = {
  readonly socket: Pick<ClientSocket, 'cork' | 'uncork' | 'write' | 'sendPieces' | 'end'>
  readonly clock: Pick<ServerClock, 'monotonic' | 'afterPending'>
  /** Takes memory for answers; a negative number gives it back. */
  readonly take: (bytes: number) => void
  /** Leaves a request to its handler, which keeps it in memory though nobody waits for the answer. */
  readonly abandon: (claim: Claim) => void
  readonly isOpen: () => boolean
  /** Called after answers were handed to the socket, so that further requests have space. */
  readonly wrote: () => void
  /** Called when the operating system has taken an answer. */
  readonly sent: () => void
  /** Called after the last answer. */
  readonly ended: () => void
  readonly failed: (closing: Closing) => void
}

/** The place of one answer in the order of all. */
export type Slot = {
  response: Response
  isReady: boolean
  /** True: the connection ends after this answer. */
  isLast: boolean
  /** The memory of a long answer. */
  bytes: number
  /** The memory of the request. */
  readonly claim: Claim
  /** Ends when the answer is sent. */
  readonly loan: Loan
}

/** Writes the answers of a connection in the order of their requests. Those that are ready in one turn of the event loop go out in one write. */
export class ResponseWriter {
  readonly #parts: ResponseWriterParts
  #slots: Slot[] = []
  #isWriting = false
  /** True while an answer with files is sent. Later ones wait. */
  #isSendingFiles = false
  #longAnswers = 0
  #since = Number.POSITIVE_INFINITY

  constructor(parts: ResponseWriterParts) {
    this.#parts = parts
  }

  /** Number of requests whose answers have not reached the socket. */
  get pending(): number {
    return this.#slots.length
  }

  /** True if no answer is being made, and no long one waits in the socket. */
  get isIdle(): boolean {
    return this.#slots.length === 0 && this.#longAnswers === 0
  }

  /** Time since which the client has taken none of its waiting long answers; infinity: none waits. */
  get since(): number {
    return this.#since
  }

  reserve(claim: Claim): Slot {
    const slot: Slot = { response: null, isReady: false, isLast: false, bytes: 0, claim, loan: new Loan() }
    this.#slots.push(slot)
    return slot
  }

  fill(slot: Slot, response: Response, isLast: boolean): void {
    const bytes = response?.reduce((sum, piece) => sum + memoryOf(piece), 0) ?? 0
    if (!this.#parts.isOpen()) slot.loan.end()
    else if (bytes >= LONG_ANSWER_BYTES) {
      slot.bytes = bytes
      this.#parts.take(bytes)
    }
    slot.response = response
    slot.isLast = isLast
    slot.isReady = true
    this.#writeSoon()
  }

  /** Drops the answers that are not written, and gives back their memory. */
  stop(): void {
    for (const { isReady, claim, loan } of this.#slots) {
      if (isReady) loan.end()
      else this.#parts.abandon(claim)
    }
    const waiting = this.#slots.reduce((sum, slot) => sum + slot.bytes, 0)
    this.#slots = []
    if (waiting > 0) this.#parts.take(-waiting)
  }

  #writeSoon(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#parts.clock.afterPending(() => {
      this.#isWriting = false
      if (this.#parts.isOpen()) this.#write()
    })
  }

  #write(): void {
    this.#parts.socket.cork()
    while (this.#slots[0]?.isReady === true && !this.#isSendingFiles) {
      const slot = this.#slots.shift()!
      this.#send(slot.response ?? [], slot)
      if (!slot.isLast) continue
      this.#parts.socket.end()
      this.#parts.ended()
    }
    this.#parts.socket.uncork()
    this.#parts.wrote()
  }

  /** A long answer takes memory until the system has it, or the connection ends: both call back. */
  #send(pieces: readonly Piece[], { bytes, loan }: Slot): void {
    if (bytes > 0 && this.#longAnswers++ === 0) this.#since = this.#parts.clock.monotonic()
    const sent = (): void => {
      loan.end()
      this.#parts.sent()
      if (bytes > 0) this.#taken(bytes)
    }
    if (!pieces.every(Buffer.isBuffer)) return void this.#sendFiles(pieces).then(sent)
    if (pieces.length === 0) sent()
    for (const [i, piece] of pieces.entries())
      this.#parts.socket.write(piece, i === pieces.length - 1 ? sent : undefined)
  }

  async #sendFiles(pieces: readonly Piece[]): Promise<void> {
    this.#isSendingFiles = true
    await this.#parts.socket.sendPieces!(pieces).catch((error: unknown) => {
      // A client cannot tell where half an answer ends.
      this.#parts.failed({
        reason: 'internal',
        text: `the records of its answer could not be read: ${messageOf(error)}`,
      })
    })
    this.#isSendingFiles = false
    if (this.#slots.length > 0) this.#writeSoon()
  }

  #taken(bytes: number): void {
    this.#longAnswers -= 1
    this.#since = this.#longAnswers === 0 ? Number.POSITIVE_INFINITY : this.#parts.clock.monotonic()
    this.#parts.take(-bytes)
  }
}

/** A range of a file takes no memory, but a descriptor. So it counts as a long answer. */
function memoryOf(piece: Piece): number {
  return piece instanceof FileRange ? LONG_ANSWER_BYTES : piece.length
}
