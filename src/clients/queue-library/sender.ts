import { setImmediate as nextTurn } from 'node:timers/promises'
import type { WriteOutcome } from '../../shared/protocol/rest/ticket-writer.ts'
import { TicketWriter } from '../../shared/protocol/rest/ticket-writer.ts'
import { QueueError } from './errors.ts'
import { type Nodes, queueErrorOf } from './nodes.ts'

/** Characters of one request. Even at three bytes each they stay within the limit for a body. */
const REQUEST_LENGTH = 2 ** 21
/** Sends are refused while so many characters wait, or an outage would use up the memory of the process. */
const WAITING_LENGTH_MAX = 2 ** 27

type Send = {
  readonly line: string
  readonly since: number
  /** The most lines of a request that has this one. */
  linesMax: number
  readonly settle: (error: QueueError | null) => void
}

/**
 * Writes the records of one topic in their order. One request is under way, and those that come meanwhile make up the next.
 * Each has a write ticket, so a repeat at any node is stored once.
 */
export class Sender {
  readonly #nodes: Nodes
  readonly #topic: string
  readonly #writer: TicketWriter
  readonly #ifMissing: string
  #waiting: Send[] = []
  #waitingLength = 0
  /** Null: nothing waits or is under way. */
  draining: Promise<void> | null = null

  /** `ifMissing`: the message for a topic that does not exist. */
  constructor(nodes: Nodes, topic: string, ifMissing: string) {
    this.#nodes = nodes
    this.#topic = topic
    this.#writer = new TicketWriter(topic)
    this.#ifMissing = ifMissing
  }

  requireRoom(): void {
    if (this.#waitingLength < WAITING_LENGTH_MAX) return
    const message = `over ${WAITING_LENGTH_MAX / 2 ** 20} MiB wait to be sent to ${this.#topic}; await earlier sends first`
    throw new QueueError('OVERLOADED', message)
  }

  /** Resolves with null when the line is stored, or with its error. */
  send(line: string): Promise<QueueError | null> {
    return new Promise(settle => {
      this.#waiting.push({ line, since: performance.now(), linesMax: Number.POSITIVE_INFINITY, settle })
      this.#waitingLength += line.length
      this.draining ??= this.#drain()
    })
  }

  async #drain(): Promise<void> {
    // Those who hear of a success often send again at once. A turn later they all share a request.
    for (await nextTurn(); this.#waiting.length > 0; await nextTurn()) {
      const sends = this.#take()
      const outcome = await this.#write(sends.map(({ line }) => line).join('\n'))
      const again = this.#settle(sends, outcome)
      if (again.length > 0) this.#waiting = again.concat(this.#waiting)
      if (outcome.failure !== null) this.#failOverdue(outcome.failure)
    }
    this.draining = null
  }

  #take(): Send[] {
    let [count, length, countMax] = [0, 0, Number.POSITIVE_INFINITY]
    for (const { line, linesMax } of this.#waiting) {
      length += line.length + 1
      countMax = Math.min(countMax, linesMax)
      if (count > 0 && (length > REQUEST_LENGTH || count >= countMax)) break
      count += 1
    }
    return this.#waiting.splice(0, count)
  }

  /** Returns the sends that have to go again. */
  #settle(sends: readonly Send[], { results, failure, isDoubtful }: WriteOutcome): Send[] {
    const refusals = results.filter(result => 'error' in result).length
    return sends.filter((send, i) => {
      const result = results[i]
      if (result === undefined) return failure === null || this.#end(send, this.#errorOf(failure, isDoubtful))
      if (!('error' in result)) return this.#end(send, null)
      // A leader refuses a whole batch for one record. Halving finds that one, and lets the others through.
      if (refusals > 1 && !isDoubtful) {
        send.linesMax = Math.ceil(refusals / 2)
        return true
      }
      return this.#end(
        send,
        new QueueError(result.error.code, result.error.message, { mayBeStored: isDoubtful }),
      )
    })
  }

  #end({ line, settle }: Send, error: QueueError | null): false {
    this.#waitingLength -= line.length
    settle(error)
    return false
  }

  /** Those that have waited behind a failed request for all their time were never sent. */
  #failOverdue(failure: unknown): void {
    const tooOld = performance.now() - this.#nodes.timeoutMs
    this.#waiting = this.#waiting.filter(
      send => send.since > tooOld || this.#end(send, this.#errorOf(failure, false)),
    )
  }

  #errorOf(failure: unknown, mayBeStored: boolean): QueueError {
    const error = queueErrorOf(failure, mayBeStored)
    if (error.code === 'UNKNOWN_TOPIC') return new QueueError(error.code, this.#ifMissing, { mayBeStored })
    error.message += mayBeStored ? '. The job may be stored, or not' : '. The job is not stored'
    return error
  }

  async #write(body: string): Promise<WriteOutcome> {
    const nodes = this.#nodes
    const began = performance.now()
    let failures = 0
    const outcome = await this.#writer.write(body, {
      ask: request => (request.isIdempotent ? nodes.ask(request) : Promise.reject(noTicket())),
      moveOn: () => nodes.moveOn(),
      async backOff(failure) {
        if (nodes.isOver(++failures, began + nodes.timeoutMs)) return false
        await nodes.pauseAfter(failures, failure)
        return true
      },
    })
    return { ...outcome, failure: nodes.withAllTried(outcome.failure, began) }
  }
}

function noTicket(): QueueError {
  return new QueueError('UNREACHABLE', 'the answer has no X-Next-Ticket; urls must name nodes of DMQ')
}
