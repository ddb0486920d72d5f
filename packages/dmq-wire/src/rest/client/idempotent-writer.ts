import { linesIn } from '../lines.ts'
import type { WrittenLine } from '../record-schemas.ts'
import { isTicketVoid, isUndecided, parseIdempotencyToken } from '../record-writes.ts'
import { type RestAnswer, type RestRequest, requestOf } from '../request.ts'
import * as routes from '../routes.ts'
import { RequestFailed } from './request-failed.ts'

/** The way of one write to the storage nodes, and its rule for giving up. */
export type Failover = {
  /** Sends a request to the present node, and turns to the next if that one fails. Throws `RequestFailed`. */
  ask(request: RestRequest): Promise<RestAnswer>
  /** Turns to the next node, although the present one has responded. */
  moveOn(): void
  /** Waits before another attempt. Resolves with false if there is to be none. */
  backOff(failure: RequestFailed): Promise<boolean>
  /** Called when a request with lines goes out, and with false when it is known that none of them is stored. */
  mayBeStored?(is: boolean): void
}

/** What became of a write, with all its attempts. */
export type WriteOutcome<Result = WrittenLine> = {
  /** For the first lines: a node may take fewer than it gets. The others go with the next write. */
  readonly results: readonly Result[]
  /** Why the write was given up; null: it was not. */
  readonly failure: unknown
  /** True: a line without an offset may be stored all the same. */
  readonly isDoubtful: boolean
}

type WriteRoute = typeof routes.writeRecords | typeof routes.relayedWriteRecords

/** Writes lines to one topic, one request at a time. Each has a write ticket, so its repeat at any node is stored once. */
export class IdempotentWriter {
  readonly #topic: string
  readonly #route: WriteRoute
  /** Null: there is none yet. A request without one is not repeated. */
  #ticket: string | null = null

  constructor(topic: string, route: WriteRoute = routes.writeRecords) {
    this.#topic = topic
    this.#route = route
  }

  get hasIdempotencyToken(): boolean {
    return this.#ticket !== null
  }

  /** With an empty body it only makes sure that a node takes records for the topic. */
  async write(body: string, failover: Failover): Promise<WriteOutcome> {
    let ticket = this.#ticket
    // A ticket is good for one body. Only a clear response brings the next.
    this.#ticket = null
    let results: readonly WrittenLine[] = []
    let isDoubtful = false
    for (;;) {
      let isSent = false
      try {
        ticket ??= parseIdempotencyToken(await failover.ask(this.request('new')))
        if (body === '') return this.#succeeded(ticket, results, false)
        isSent = true
        failover.mayBeStored?.(true)
        const response = await failover.ask(this.request(ticket, body, !isDoubtful))
        if (isTicketVoid(response)) return this.#succeeded(parseIdempotencyToken(response), [], isDoubtful)
        const latest = linesIn(routes.writeRecords, response.body)
        // The ticket is for larger batches, so no line was taken. An earlier attempt may have written them all the same.
        if (latest.length === 0 && isDoubtful)
          throw new RequestFailed(
            'MESSAGE_TOO_LARGE',
            'max.message.bytes was lowered while a request was repeated',
          )
        results = latest.map((result, i) => ('offset' in (results[i] ?? {}) ? results[i]! : result))
        const undecided = ticket === null ? undefined : results.find(isUndecided)
        if (undecided === undefined || !('error' in undecided))
          return this.#succeeded(parseIdempotencyToken(response), results, isDoubtful)
        // This node gets nowhere with a leader. Another may.
        failover.moveOn()
        const { code, message } = undecided.error
        throw new RequestFailed(code, message, undefined, { mayRetry: true, isOutcomeUnknown: true })
      } catch (failure) {
        const isRequest = failure instanceof RequestFailed
        // A node that breaks down in the middle of a request responds with 500.
        isDoubtful ||= isSent && isRequest && (failure.isOutcomeUnknown || failure.answer?.status === 500)
        failover.mayBeStored?.(isDoubtful)
        if (!isRequest || !failure.mayRetry || !(await failover.backOff(failure)))
          return { results, failure, isDoubtful }
      }
    }
  }

  #succeeded(ticket: string | null, results: readonly WrittenLine[], isDoubtful: boolean): WriteOutcome {
    this.#ticket = ticket
    return { results, failure: null, isDoubtful }
  }

  request(ticket: string | null, body = '', firstAttempt?: boolean): RestRequest {
    const parts = {
      params: { topic: this.#topic },
      query: ticket === null ? {} : { ticket, firstAttempt },
      body,
    }
    return { ...requestOf(this.#route, parts), isIdempotent: ticket !== null }
  }
}
