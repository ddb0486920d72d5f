import { setTimeout as pause } from 'node:timers/promises'
import { HttpClient } from '../../../shared/io/http-client.ts'
import { exchange } from '../../../shared/protocol/rest/call.ts'
import { retriable } from '../../../shared/protocol/rest/client.ts'
import { linesIn } from '../../../shared/protocol/rest/lines.ts'
import type { WrittenLine } from '../../../shared/protocol/rest/record-schemas.ts'
import { isTicketVoid, isUndecided, ticketIn } from '../../../shared/protocol/rest/record-writes.ts'
import type { RestAnswer } from '../../../shared/protocol/rest/request.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Session } from '../session.ts'
import { StorageNodes } from './storage-nodes.ts'

/** A node that takes longer counts as gone. One of an older release waits 30 s for a leader. */
const ANSWER_MS = { withTicket: 10_000, without: 60_000 }
const RETRY_MS = 100
/** A node that hangs takes all the time that there is. Others are tried all the same. */
const ATTEMPTS_MIN = 3

/** Sends records to one storage node. If that one is lost, it sends them to the next with the same ticket, so that each is written once. */
export class RecordSender {
  readonly #http: HttpClient
  readonly #nodes: StorageNodes
  readonly #topic: string
  readonly #timeoutMs: number
  #url: string | null = null
  /** Null: the node gives none, as those of release 86b3d80. A request whose answer is lost is then not repeated. */
  #ticket: string | null = null

  constructor(session: Session, topic: string) {
    this.#http = new HttpClient(session.credentials.http)
    this.#nodes = new StorageNodes(session)
    this.#topic = topic
    this.#timeoutMs = session.timeoutMs
  }

  /** Finds a node that takes records for the topic. */
  async open(): Promise<void> {
    this.#ticket = ticketIn(await this.#insist('', 'new'))
  }

  /** Resolves with the results of the first lines: the node may take fewer than it gets. Throws if no node answers. */
  async send(lines: readonly string[]): Promise<WrittenLine[]> {
    if (this.#ticket === null) await this.open()
    const answer = await this.#insist(lines.join('\n'), this.#ticket)
    this.#ticket = ticketIn(answer)
    return isTicketVoid(answer) ? this.send(lines) : linesIn(routes.writeRecords, answer.body)
  }

  /** Tries one node after the other, until the time is over that began with the first failure. */
  async #insist(body: string, ticket: string | null): Promise<RestAnswer> {
    let end: number | null = null
    let mayBeStored = false
    for (let attempts = 1; ; attempts++, await pause(RETRY_MS)) {
      const isNew = this.#url === null
      this.#url ??= await this.#nodes.next()
      const refusal = isNew && ticket !== null && ticket !== 'new' ? await this.#ticketFault(this.#url) : null
      const outcome: RestAnswer | RequestFailed =
        refusal ?? (await this.#attempt(this.#url, body, ticket, !mayBeStored))
      if (!(outcome instanceof RequestFailed) && (ticket === null || !mayPass(outcome))) {
        // No line was taken, since the ticket is for larger batches. An earlier attempt may have written them all the same.
        if (!mayBeStored || body === '' || outcome.body !== null || isTicketVoid(outcome)) return outcome
        throw new RequestFailed(
          'MESSAGE_TOO_LARGE',
          'max.message.bytes was lowered while a request was repeated',
        )
      }

      mayBeStored ||= refusal === null && (!(outcome instanceof RequestFailed) || outcome.isOutcomeUnknown)
      this.#url = null
      end ??= performance.now() + this.#timeoutMs
      if (performance.now() < end || attempts < ATTEMPTS_MIN) continue
      if (outcome instanceof RequestFailed) throw outcome
      return outcome
    }
  }

  /** Says why a node cannot take over a request with a ticket. One of release 86b3d80 would ignore it, and write the records again. */
  async #ticketFault(node: string): Promise<RequestFailed | null> {
    const answer = await this.#attempt(node, '', 'new')
    if (answer instanceof RequestFailed) return answer
    return ticketIn(answer) === null
      ? new RequestFailed('UNREACHABLE', `${node} is of an older release, and cannot take over`)
      : null
  }

  /** Returns a failure that another node may not have, and throws any other. */
  async #attempt(
    node: string,
    body: string,
    ticket: string | null,
    firstAttempt?: boolean,
  ): Promise<RestAnswer | RequestFailed> {
    const timeoutMs = Math.max(this.#timeoutMs, ticket === null ? ANSWER_MS.without : ANSWER_MS.withTicket)
    const parts = {
      params: { topic: this.#topic },
      query: ticket === null ? {} : { ticket, firstAttempt },
      body,
    }
    const request = { ...requestOf(routes.writeRecords, parts), isIdempotent: ticket !== null }
    const outcome = await exchange({ http: this.#http, url: node, timeoutMs }, request).catch(retriable)
    if (!(outcome instanceof RequestFailed) || outcome.answer?.status !== 429) return outcome

    // A quota slows the command down, as it does a producer, and is no failure of the node.
    await pause(1_000 * (Number(outcome.answer.headers['retry-after']) || 1))
    return this.#attempt(node, body, ticket, firstAttempt)
  }

  close(): void {
    this.#http.close()
  }
}

function mayPass(answer: RestAnswer): boolean {
  const hasError = typeof answer.body !== 'string' || answer.body.includes('"error"')
  return hasError && linesIn(routes.writeRecords, answer.body).some(isUndecided)
}
