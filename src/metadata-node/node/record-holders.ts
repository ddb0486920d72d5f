import { callNode } from 'dmq-wire/rest/client/call'
import type { Sender } from '../../shared/base/foreign-nodes.ts'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { HttpSender } from '../../shared/io/http-client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'

export type RecordHolder = { readonly brokerId: number; readonly clusterId: string }

type Parts = {
  readonly clock: Clock
  readonly http: HttpSender
  /** Addresses of the storage nodes in the configuration. Others are heard only if they call. */
  readonly urls: readonly string[]
  readonly isEmpty: () => boolean
}

const ASK_MS = 1_000
/** A storage node without a controller calls more often than this, also if each call runs into a timeout. */
const REMEMBERED_MS = 10_000

/**
 * Finds storage nodes that hold the records of a cluster, for a metadata node whose disk is empty. If it founded a second
 * cluster beside them, its clients would see an empty one, and write into it.
 */
export class RecordHolders {
  readonly #parts: Parts
  #last: (RecordHolder & { readonly at: number }) | null = null
  #hasAsked: boolean
  #timer: Timer | null = null
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#hasAsked = parts.urls.length === 0
  }

  /** The storage node that was heard last. Null: none has been heard lately. */
  get holder(): RecordHolder | null {
    const last = this.#last
    return last !== null && this.#parts.clock.monotonic() - last.at < REMEMBERED_MS ? last : null
  }

  get mayFound(): boolean {
    return this.#hasAsked && this.holder === null
  }

  heard({ id, clusterId }: Pick<Sender, 'id' | 'clusterId'>): void {
    if (clusterId !== null) this.#last = { brokerId: id, clusterId, at: this.#parts.clock.monotonic() }
  }

  /** Asks the storage nodes again and again, while this node is empty. */
  async start(): Promise<void> {
    const { clock, http, urls, isEmpty } = this.#parts
    if (urls.length === 0 || !isEmpty()) return
    const ask = (url: string): Promise<void> =>
      callNode({ http, url, timeoutMs: ASK_MS }, routes.storageStatus, { query: { partitions: false } }).then(
        // A broker of another make may answer anything.
        status => this.heard({ id: status?.brokerId, clusterId: status?.clusterId ?? null }),
        () => {},
      )
    await Promise.all(urls.map(ask))
    this.#hasAsked = true
    if (!this.#isStopped) this.#timer = clock.timer(ASK_MS, () => void this.start())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }
}
