import { counted } from 'dmq-wire/base/counted'
import { ERRORS, messageOf } from 'dmq-wire/base/errors'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { lineIn } from 'dmq-wire/rest/lines'
import type { NewRecordLine, RecordLine } from 'dmq-wire/rest/record-schemas'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf, targetOf } from 'dmq-wire/rest/request'
import { HttpClient } from '../../../shared/io/http-client.ts'
import { ReadPosition } from '../../../shared/protocol/rest/client/read-position.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { undecodedText } from '../../../shared/protocol/rest/texts/undecoded-text.ts'
import type { Session } from '../session.ts'
import { textLines } from '../text-lines.ts'
import { StorageNodes } from './storage-nodes.ts'

/** The node counts as gone after this long without a line. While it finds no record, it sends lines about its progress more often than that. */
const IDLE_MS = 60_000
const RETRY_MS = 100

export type RecordQuery = {
  readonly from?: string
  readonly partition?: number
  readonly limit: number
  readonly decode?: boolean
  readonly filter?: string
  readonly where?: string
  readonly live?: boolean
}

/** Reads records at one storage node. If that one is lost or refuses, the next one goes on from the same place. */
export class RecordStream {
  readonly #session: Session
  readonly #nodes: StorageNodes
  readonly #topic: string
  readonly #query: RecordQuery
  readonly #http: HttpClient
  readonly #position = new ReadPosition()
  #found = 0
  #hasNotedUndecoded = false
  #heardAt = performance.now()

  constructor(session: Session, topic: string, query: RecordQuery) {
    this.#session = session
    this.#http = new HttpClient(session.credentials.http)
    this.#nodes = new StorageNodes(session)
    this.#topic = topic
    this.#query = query
  }

  async *records(): AsyncGenerator<RecordLine> {
    try {
      for (;;) {
        const failed = yield* this.#recordsAtNextNode()
        if (failed === null) return
        const isLate = performance.now() - this.#heardAt > this.#session.timeoutMs
        if (isLate || isFinal(failed.code)) throw failed
        await new Promise(resolve => setTimeout(resolve, RETRY_MS))
      }
    } finally {
      this.#http.close()
    }
  }

  /** Returns null when all is read, else why the node could not go on. */
  async *#recordsAtNextNode(): AsyncGenerator<RecordLine, RequestFailed | null> {
    if (this.#found >= this.#query.limit) return null

    try {
      const url = `${await this.#nodes.next()}${targetOf(this.#request)}`
      for await (const text of textLines(this.#http.stream({ url, idleMs: IDLE_MS }))) {
        const line = lineIn(routes.readRecords, text)
        if ('error' in line) return new RequestFailed(line.error.code, line.error.message)

        if (!this.#position.note(line))
          return new RequestFailed('UNKNOWN_TOPIC_ID', `topic ${this.#topic} was deleted while it was read`)

        this.#heardAt = performance.now()
        if ('state' in line && line.undecoded !== undefined) this.#noteUndecoded(line.undecoded)
        if ('offset' in line) yield this.#passed(line)
        else if (line.state !== 'reading') {
          if (line.unstable !== undefined) this.#noteUnstable(line.unstable)
          return null
        }
      }
      return new RequestFailed('UNREACHABLE', `${url} ended in the middle`)
    } catch (error) {
      return new RequestFailed((error as { code?: string }).code ?? 'UNREACHABLE', messageOf(error))
    }
  }

  #noteUndecoded(first: string): void {
    if (!this.#hasNotedUndecoded) this.#session.note('NOT_DECODED', undecodedText(first))
    this.#hasNotedUndecoded = true
  }

  #noteUnstable(count: number): void {
    this.#session.note(
      'TRANSACTION_OPEN',
      `this leaves out up to ${counted(count, 'record')} in or behind an open transaction; dmq transaction list shows it`,
    )
  }

  #passed(record: RecordLine): RecordLine & Pick<NewRecordLine, 'partitions'> {
    const { partitions } = this.#position
    this.#found += 1
    return { ...record, ...(partitions && { partitions }) }
  }

  get #request(): RestRequest {
    const from = this.#position.from ?? this.#query.from
    const query = { ...this.#query, from, limit: this.#query.limit - this.#found }
    return requestOf(routes.readRecords, { params: { topic: this.#topic }, query })
  }
}

/**
 * Returns whether another node would give the same error. A topic that was deleted is gone, though another one may have its name. Every node
 * asks the same leader for records, and has waited for it already.
 */
function isFinal(code: string): boolean {
  const known = code in ERRORS ? ERRORS[code as keyof typeof ERRORS] : null
  return known?.retriable === false || ['UNKNOWN_TOPIC_ID', 'RECORDS_UNREADABLE'].includes(code)
}
