import { setTimeout as pause } from 'node:timers/promises'
import { exchange } from 'dmq-wire/rest/client/call'
import type { Failover, WriteOutcome } from 'dmq-wire/rest/client/idempotent-writer'
import { IdempotentWriter } from 'dmq-wire/rest/client/idempotent-writer'
import { asFailure } from 'dmq-wire/rest/client/request-failed'
import type { WrittenLine } from 'dmq-wire/rest/record-schemas'
import type { RestAnswer, RestRequest } from 'dmq-wire/rest/request'
import { HttpClient } from '../../../shared/io/http-client.ts'
import type { Session } from '../session.ts'
import { StorageNodes } from './storage-nodes.ts'

/** A node that takes longer counts as gone. */
const ANSWER_MS = { withTicket: 10_000, without: 60_000 }
const RETRY_MS = 100
/** A node that hangs takes all the time that there is. Others are tried all the same. */
const ATTEMPTS_MIN = 3

/** Stores some lines. With none it only makes sure that a node would take them. */
export type LineStore = { write(lines: readonly string[], failover: Failover): Promise<WriteOutcome> }

export class RecordWriter implements LineStore {
  readonly #writer: IdempotentWriter

  constructor(topic: string) {
    this.#writer = new IdempotentWriter(topic)
  }

  write(lines: readonly string[], failover: Failover): Promise<WriteOutcome> {
    return this.#writer.write(lines.join('\n'), failover)
  }
}

/** Sends the records of a command to one storage node, and to the next if that one is lost. */
export class RecordSender {
  readonly #http: HttpClient
  readonly #nodes: StorageNodes
  readonly #store: LineStore
  readonly #timeoutMs: number
  #url: string | null = null

  constructor(session: Session, store: LineStore) {
    this.#http = new HttpClient(session.credentials.http)
    this.#nodes = new StorageNodes(session)
    this.#store = store
    this.#timeoutMs = session.timeoutMs
  }

  /** Finds a node that takes records for the topic. */
  async open(): Promise<void> {
    await this.send([])
  }

  /** Resolves with the results of the first lines: the node may take fewer than it gets. Throws if no node answers. */
  async send(lines: readonly string[]): Promise<readonly WrittenLine[]> {
    const { results, failure } = await this.#store.write(lines, this.#failover())
    if (failure !== null && results.length === 0) throw failure
    return results
  }

  /** Tries one node after the other, until the time is over that began with the first failure. */
  #failover(): Failover {
    let end: number | null = null
    let attempts = 0
    return {
      ask: request => this.#ask(request),
      moveOn: () => {
        this.#url = null
      },
      backOff: async () => {
        end ??= performance.now() + this.#timeoutMs
        if (++attempts >= ATTEMPTS_MIN && performance.now() >= end) return false
        await pause(RETRY_MS)
        return true
      },
    }
  }

  async #ask(request: RestRequest): Promise<RestAnswer> {
    const url = this.#url ?? (await this.#nodes.next())
    this.#url = null
    const response = await this.#exchange(url, request)
    this.#url = url
    return response
  }

  async #exchange(url: string, request: RestRequest): Promise<RestAnswer> {
    const timeoutMs = Math.max(
      this.#timeoutMs,
      request.isIdempotent ? ANSWER_MS.withTicket : ANSWER_MS.without,
    )
    try {
      return await exchange({ http: this.#http, url, timeoutMs }, request)
    } catch (error) {
      const { answer } = asFailure(error)
      if (answer?.status !== 429) throw error
      // A quota slows the command down, as it does a producer, and is no failure of the node.
      await pause(1_000 * (Number(answer.headers['retry-after']) || 1))
      return this.#exchange(url, request)
    }
  }

  close(): void {
    this.#http.close()
  }
}
