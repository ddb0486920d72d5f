import { clearTimeout, setTimeout } from 'node:timers'
import { ChangeWriter, changeIn } from 'dmq-wire/rest/client/change-writer'
import type { Failover, WriteOutcome } from 'dmq-wire/rest/client/idempotent-writer'
import { IdempotentWriter } from 'dmq-wire/rest/client/idempotent-writer'
import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { WrittenLine } from 'dmq-wire/rest/record-schemas'
import { AbortWatch } from './abort-watch.ts'
import { QueueError } from './errors.ts'
import { nextTurn } from './next-turn.ts'
import { type Nodes, queueErrorOf } from './nodes.ts'
import { isTooLarge, RequestSize } from './request-size.ts'

/** Sends are refused while this many characters wait, or an outage would use up the memory of the process. */
const WAITING_LENGTH_MAX = 2 ** 27
const YIELDING_MAX = { count: 20_000, length: 2 ** 24 }
/** With so many yielding sends waiting, a newer one replaces the last with its subject. */
const REPLACES_FROM = 1_000
/** No attempt begins this close to a deadline. Cut short, it would turn "not stored" into "may be stored". */
const LAST_ATTEMPT = { ms: 500, share: 1 / 4 }

/** A node that has not responded for this long when its caller gives up is not asked first next time. */
const SILENT_MS = 200

/** `duplicate`: it is a unique job whose id is taken. */
export type SendResult = 'stored' | 'duplicate' | QueueError

type LineResult = WrittenLine | ChangeResult
type Outcome = WriteOutcome<LineResult>
type Writer = IdempotentWriter | ChangeWriter

/** `waits`: it outlasts any outage. `yields`: that too, but the oldest such sends fail with `OVERLOADED` when too many wait. */
export type Patience = 'waits' | 'yields'

type Send = {
  readonly patience: Patience | undefined
  /** Of a patient send that a newer one makes needless. */
  readonly subject: string | undefined
  readonly line: string
  readonly since: number
  readonly signal: AbortSignal | undefined
  /** The most lines of a request that has this one. */
  linesMax: number
  /** Of a job, once a refusal has made it matter. Null: it has none. */
  key?: string | null
  readonly hear: ((result: LineResult) => void) | undefined
  readonly settle: (result: SendResult) => void
}

/** A request with all its attempts. */
type Write = {
  /** Those of its sends that have not ended. */
  readonly open: Set<Send>
  /** Its writer says so before an attempt. That counts once an attempt `hasLeft`. */
  mayBeStored: boolean
  hasLeft: boolean
  readonly hangUp: AbortController
}

/**
 * Writes the records of one topic in their order. One request is under way, and those that come meanwhile make up the next.
 * Each has a write ticket, so a repeat at any node is stored once.
 */
export class Sender {
  readonly #nodes: Nodes
  readonly #topic: string
  readonly #writer: Writer
  readonly #ifMissing: string
  readonly #size = new RequestSize()
  readonly #signals = new AbortWatch<Send>((send, cause) =>
    this.#giveUp(send, new QueueError('ABORTED', 'the signal of the send was aborted', { cause })),
  )
  #waiting = new Set<Send>()
  #waitingLength = 0
  /** Those that have been in no request yet, in their order. */
  readonly #yielding = new Set<Send>()
  #yieldingLength = 0
  readonly #lastOfSubject = new Map<string, Send>()
  readonly #lastCalls: (() => void)[] = []
  #toldAt = 0
  #write: Write | null = null
  /** Serves one write after the other until it is aborted: a new one for each is dear. */
  #hangUp = new AbortController()
  /** When a node has last taken lines. Sends behind others do not fail while those move. */
  #movedAt = 0
  /** Of the last attempt since then. */
  #failure: unknown = null
  #deadline: NodeJS.Timeout | undefined
  /** Null: nothing waits or is under way. */
  draining: Promise<void> | null = null
  /** Hears why patient sends wait, once in each `timeoutMs`. */
  onLongWait: ((error: QueueError) => void) | undefined

  /** `ifMissing`: the message for a topic that does not exist. */
  constructor(nodes: Nodes, topic: string, ifMissing: string, writer: Writer = new IdempotentWriter(topic)) {
    this.#nodes = nodes
    this.#topic = topic
    this.#writer = writer
    this.#ifMissing = ifMissing
  }

  requireCapacity(): void {
    if (this.#waitingLength < WAITING_LENGTH_MAX) return
    const message = `over ${WAITING_LENGTH_MAX / 2 ** 20} MiB wait to be sent to ${this.#topic}; await earlier sends first`
    throw new QueueError('OVERLOADED', message)
  }

  /** `hear` gets all that the node has said of the line. It is not called for one that is replaced, which counts as stored. */
  send(
    line: string,
    signal?: AbortSignal,
    hear?: Send['hear'],
    patience?: Patience,
    subject?: string,
  ): Promise<SendResult> {
    return new Promise(settle => {
      const send = {
        line,
        patience,
        subject,
        signal,
        since: performance.now(),
        linesMax: Number.POSITIVE_INFINITY,
        hear,
        settle,
      }
      this.#waiting.add(send)
      this.#waitingLength += line.length
      this.draining ??= this.#drain()
      if (this.#deadline === undefined && patience === undefined) this.#watchDeadline()
      if (subject !== undefined) this.#replaceOlder(subject, send)
      if (patience === 'yields') this.#makeSpaceFor(send)
      if (signal !== undefined) this.#signals.add(signal, send)
    })
  }

  /** Calls `send` just before the next request is made, so that it can make its line as late as possible. */
  withNextWrite<T>(send: () => Promise<T>): Promise<T> {
    return new Promise(resolve => {
      this.#lastCalls.push(() => resolve(send()))
      this.draining ??= this.#drain()
    })
  }

  #hasMore(): boolean {
    if (this.#lastCalls.length > 0) for (const call of this.#lastCalls.splice(0)) call()
    return this.#waiting.size > 0
  }

  #replaceOlder(subject: string, send: Send): void {
    const older = this.#lastOfSubject.get(subject)
    if (older !== undefined && this.#waiting.size > REPLACES_FROM) this.#end(older, 'stored')
    this.#lastOfSubject.set(subject, send)
  }

  #makeSpaceFor(send: Send): void {
    this.#yielding.add(send)
    this.#yieldingLength += send.line.length
    for (const oldest of this.#yielding) {
      if (this.#yielding.size <= YIELDING_MAX.count && this.#yieldingLength <= YIELDING_MAX.length) return
      this.#end(oldest, new QueueError('OVERLOADED', `too much waits to be sent to ${this.#topic}`))
    }
  }

  #stopYielding(send: Send): void {
    if (send.subject !== undefined && this.#lastOfSubject.get(send.subject) === send)
      this.#lastOfSubject.delete(send.subject)
    if (send.patience === 'yields' && this.#yielding.delete(send)) this.#yieldingLength -= send.line.length
  }

  async #drain(): Promise<void> {
    // Those who hear of a success often send again at once. A turn later they all share a request.
    for (await nextTurn(); this.#hasMore(); await nextTurn()) {
      // The ticket comes before the body is made. Or each send that ends meanwhile would cut the request for it short.
      const first = this.#writer.hasIdempotencyToken ? null : await this.#attempts(this.#begin([]), [])
      if (this.#write?.hangUp.signal.aborted === true || this.#waiting.size === 0) this.#write = null
      else await this.#writeNext(first?.failure == null ? null : first)
    }
    clearTimeout(this.#deadline)
    this.#deadline = undefined
    this.#failure = null
    this.draining = null
  }

  /** `refusal`: what became of the request for a ticket, if that has failed. */
  async #writeNext(refusal: Outcome | null): Promise<void> {
    const sends = this.#take()
    const write = this.#begin(sends)
    const outcome =
      refusal ??
      (await this.#attempts(
        write,
        sends.map(({ line }) => line),
      ))
    this.#settle(write, sends, outcome)
    this.#endKeys(write, sends, outcome)
    this.#write = null
    if (write.open.size > 0) this.#waiting = new Set([...write.open, ...this.#waiting])
  }

  #begin(sends: readonly Send[]): Write {
    if (this.#hangUp.signal.aborted) this.#hangUp = new AbortController()
    this.#write = { open: new Set(sends), mayBeStored: false, hasLeft: false, hangUp: this.#hangUp }
    return this.#write
  }

  #take(): Send[] {
    const sends: Send[] = []
    let length = 0
    let countMax = Number.POSITIVE_INFINITY
    for (const send of this.#waiting) {
      length += send.line.length + 1
      countMax = Math.min(countMax, send.linesMax)
      if (sends.length > 0 && (length > this.#size.max || sends.length >= countMax)) break
      sends.push(send)
    }
    for (const send of sends) {
      this.#waiting.delete(send)
      this.#stopYielding(send)
    }
    return sends
  }

  async #attempts(write: Write, lines: readonly string[]): Promise<Outcome> {
    const nodes = this.#nodes
    const { signal } = write.hangUp
    const began = performance.now()
    let failures = 0
    let askedAt = began
    let url = ''
    const failover: Failover = {
      ask: async request => {
        if (!request.isIdempotent || signal.aborted) throw noTicket()
        askedAt = performance.now()
        url = nodes.urlFor(request)
        try {
          return await nodes.ask(request, {
            answerMs: nodes.answerMs,
            signal,
            onSend: () => (write.hasLeft = true),
          })
        } catch (error) {
          // Callers with short deadlines would else ask a silent node for ever.
          if (signal.aborted && performance.now() - askedAt >= SILENT_MS) nodes.moveOn(url)
          throw error
        }
      },
      moveOn: () => nodes.lackedLeader(askedAt, url),
      mayBeStored: is => {
        write.mayBeStored = is
      },
      backOff: async failure => {
        if (signal.aborted) return false
        this.#failure = failure
        if (nodes.givesUp(++failures)) this.#failOverdue(Number.POSITIVE_INFINITY)
        this.#tellOfWait(began, failure)
        await nodes.pauseAfter(failures, failure, signal)
        this.#failOverdue(Math.min(LAST_ATTEMPT.ms, nodes.timeoutMs * LAST_ATTEMPT.share))
        return !signal.aborted
      },
    }
    const writer = this.#writer
    const outcome = await (writer instanceof ChangeWriter
      ? writer.write(lines, failover)
      : writer.write(lines.join('\n'), failover))
    if (lines.length === 0) return outcome
    const length = lines.reduce((sum, line) => sum + line.length + 1, -1)
    if (outcome.failure === null) {
      this.#movedAt = performance.now()
      this.#failure = null
    }
    if (isTooLarge(outcome.failure)) this.#size.refused(length)
    else this.#size.took(length, (performance.now() - began) / nodes.answerMs)
    return outcome
  }

  #tellOfWait(began: number, failure: unknown): void {
    const now = performance.now()
    if (this.onLongWait === undefined || now - Math.max(began, this.#toldAt) < this.#nodes.timeoutMs) return
    this.#toldAt = now
    this.onLongWait(queueErrorOf(this.#nodes.withAllTried(failure, began)))
  }

  /** The sends that stay open have to go again. */
  #settle(write: Write, sends: readonly Send[], { results, failure, isDoubtful }: Outcome): void {
    const refusals =
      this.#writer instanceof IdempotentWriter ? results.filter(result => 'error' in result).length : 0
    const goesAgain =
      failure === null ||
      write.hangUp.signal.aborted ||
      (isTooLarge(failure) && sends.length > 1 && !isDoubtful)
    for (const [i, send] of sends.entries()) {
      const result = results[i]
      if (!write.open.has(send)) continue
      if (result !== undefined) send.hear?.(result)
      if (result === undefined) {
        if (!goesAgain) this.#end(send, this.#errorOf(send, failure, isDoubtful))
      } else if (!('error' in result) || result.error === undefined)
        this.#end(send, 'duplicateOf' in result ? 'duplicate' : 'stored')
      // A leader refuses a whole batch for one record. Halving finds that one, and lets the others through.
      else if (refusals > 1 && !isDoubtful) send.linesMax = Math.ceil(refusals / 2)
      else
        this.#end(send, new QueueError(result.error.code, result.error.message, { mayBeStored: isDoubtful }))
    }
  }

  /** Under order by key, the jobs behind a refused one fail with it. They would else run before it, however it is sent again. */
  #endKeys(write: Write, sends: readonly Send[], { results }: Outcome): void {
    if (!results.some(result => 'endsKey' in result)) return
    const refusals = new Map(
      results.flatMap((result, i) => ('endsKey' in result ? [[keyIn(sends[i]!), result.error!]] : [])),
    )
    for (const send of [...write.open, ...this.#waiting]) {
      const error = refusals.get(keyIn(send))
      if (error !== undefined) this.#end(send, new QueueError(error.code, error.message))
    }
  }

  #end(send: Send, result: SendResult): void {
    if (!this.#write?.open.delete(send)) this.#waiting.delete(send)
    if (send.signal !== undefined) this.#signals.delete(send.signal, send)
    this.#waitingLength -= send.line.length
    this.#stopYielding(send)
    send.settle(result)
  }

  /** Ends a send before its request has an outcome. */
  #giveUp(send: Send, failure: unknown): void {
    const write = this.#write?.open.has(send) ? this.#write : null
    const mayBeStored = write?.mayBeStored === true && write.hasLeft
    this.#end(send, this.#errorOf(send, failure, mayBeStored))
    // A ticket is good for one body. So a request that may be stored is repeated whole for its other sends; any other is made again.
    if (write !== null && (!mayBeStored || write.open.size === 0)) write.hangUp.abort()
    else if (this.#waiting.size + (this.#write?.open.size ?? 0) === 0) this.#write?.hangUp.abort()
  }

  #deadlineOf({ since }: Send): number {
    return Math.max(since, this.#movedAt) + this.#nodes.timeoutMs
  }

  #watchDeadline(): void {
    const oldest = firstWithDeadline(this.#write?.open ?? []) ?? firstWithDeadline(this.#waiting)
    const look = (): void => {
      this.#failOverdue(0)
      this.#watchDeadline()
    }
    this.#deadline = oldest && setTimeout(look, Math.max(1, this.#deadlineOf(oldest) - performance.now()))
  }

  #failOverdue(aheadMs: number): void {
    const end = performance.now() + aheadMs
    for (const sends of [this.#write?.open ?? [], this.#waiting])
      for (const send of sends) {
        if (send.patience !== undefined) continue
        if (this.#deadlineOf(send) > end) return
        const began = this.#deadlineOf(send) - this.#nodes.timeoutMs
        this.#giveUp(send, this.#nodes.withAllTried(this.#failure ?? this.#nodes.silence(), began))
      }
  }

  #errorOf({ line }: Send, failure: unknown, mayBeStored: boolean): QueueError {
    const error = queueErrorOf(failure, mayBeStored)
    if (error.code === 'UNKNOWN_TOPIC') return new QueueError(error.code, this.#ifMissing, { mayBeStored })
    const what =
      this.#writer instanceof IdempotentWriter ? 'The event' : 'add' in changeIn(line) ? 'The job' : 'It'
    error.message += mayBeStored ? `. ${what} may be stored, or not` : `. ${what} is not stored`
    return error
  }
}

function keyIn(send: Send): string | null {
  if (send.key === undefined) send.key = (changeIn(send.line).add?.key ?? null) as string | null
  return send.key
}

function firstWithDeadline(sends: Iterable<Send>): Send | undefined {
  for (const send of sends) if (send.patience === undefined) return send
  return undefined
}

function noTicket(): QueueError {
  return new QueueError('UNREACHABLE', 'the answer has no X-Next-Ticket; urls must name nodes of DMQ')
}
