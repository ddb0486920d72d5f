import { backoffMs } from 'dmq-wire/base/backoff'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { FlowItem, FlowResult, Left } from '../../../shared/protocol/peers/flow-messages.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import { logOfQueue, mayGetLog } from '../log/log-of-queue.ts'
import { familyOf, isLeaving, isLive } from '../rules/table/link-rows.ts'
import type { Row } from '../rules/table/status-table.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import { dropReport } from '../store/changes/flow-rows.ts'
import { eraOf } from '../store/counters.ts'
import type { Outgoing } from '../store/effects.ts'
import type { Reader } from '../store/reader.ts'
import type { Store } from '../store/store.ts'
import { type DueRow, DueRows } from './due-rows.ts'
import type { Carried, CarryResponse } from './inbox.ts'
import { afterResponse, itemOfLink, itemOfReport } from './items.ts'

const BYTES_USUAL = 512 * 1024
const RETRY_MS = { first: 2, max: 200 }
/** The reports for a deleted queue wait this long for its restore. After a later one, the children that are no longer kept run again. */
const ORPHANED_MS = 86_400_000

export type Carry = (queueLog: Topic, request: Carried) => Promise<CarryResponse | Unknown>

/** A row as it was when its item was made. */
type Sent = {
  readonly high: number
  readonly entry: DueRow
  readonly offset: number
  readonly item: FlowItem
}

export type OutboxParts = {
  readonly carry: Carry
  /** Called after each request. */
  readonly moved: () => void
}

/**
 * Tells one queue of the links, or of the reports, that are meant for it. One request is under way, and only about committed rows.
 * Its receiver refuses all earlier ones from then on, also those of an earlier leader. So when a row is due no longer, nothing
 * about it can arrive any more.
 */
export class Outbox {
  readonly task: BackgroundTask
  readonly due = new DueRows()
  /** Why the last request has failed as a whole. */
  #failure: { readonly reason: string; readonly isStuck: boolean } | null = null
  /** Why its queue has last put children off. */
  #full: string | null = null
  readonly #store: Store
  readonly #parts: OutboxParts
  readonly #about: Outgoing['about']
  readonly #queue: string
  /** New rows and those that were put off take turns, so neither holds up the others. */
  #wasFresh = false
  /** The requests in a row that have settled nothing. */
  #inVain = 0
  #sequence = 0
  /** Since when its queue has not existed; null: it does. */
  #missingSince: number | null = null
  /** The session that the receiver had when this node was proved to lead. Undefined: that is still to be asked. */
  #replaces: string | undefined

  constructor(store: Store, parts: OutboxParts, about: Outgoing['about'], queue: string) {
    this.#store = store
    this.#parts = parts
    this.#about = about
    this.#queue = queue
    this.task = store.task(store.broker.clock, () => this.#sendAll())
  }

  /** Why its queue does not take what is due; null: it does. */
  get error(): string | null {
    return this.#failure?.reason ?? (this.due.putOff.size > 0 ? this.#full : null)
  }

  get size(): number {
    return this.due.size
  }

  /** True: no request gets through. */
  get isCutOff(): boolean {
    return this.#failure !== null
  }

  get isQueueMissing(): boolean {
    return this.#missingSince !== null
  }

  /** True: it has only reports for parents whose queue is deleted, so no job waits for it. */
  get isOrphaned(): boolean {
    return this.#about === 'reports' && this.isQueueMissing
  }

  /** True if an add, an order or a report with this row may be on its way. */
  has(high: number): boolean {
    const row = this.due.get(high)
    return row !== undefined && row.below === undefined
  }

  add(high: number, withJobs: boolean): void {
    const row = this.#store.table.withHighHalf(high)
    const isLink = row?.list === 'links'
    const place = { family: isLink ? familyOf(row) : 0, isLeaving: isLink && isLeaving(row) }
    this.due.set(high, { withJobs, ...place, offset: row?.offset ?? 0 })
  }

  /** Returns what is left of some rows, with the reason if no request gets through. */
  withFailure(left: Left | null): Left | null {
    if (left === null || this.#failure === null) return left
    return { ...this.#faultOf(this.#failure.reason), isStuck: this.#failure.isStuck, count: left.count }
  }

  #faultOf(reason: string): Left {
    return { count: 1, fault: `the queue ${this.#queue} does not take it (${reason})`, isStuck: true }
  }

  stop(): void {
    this.due.clear()
  }

  async #sendAll(): Promise<number> {
    while (this.due.size > 0 && this.#store.queueLog.isOurs) {
      const pauseMs = await this.#sendSome()
      this.#parts.moved()
      if (pauseMs > 0) return pauseMs
    }
    return Number.POSITIVE_INFINITY
  }

  /** Resolves with the milliseconds until the next request. */
  async #sendSome(): Promise<number> {
    const store = this.#store
    const { image } = store.broker.clusterView
    const from = store.queue
    if (!store.queueLog.isOfQueue)
      return this.#failed(`only ${queueLogNameOf(from)} runs the flows of ${from}`)
    const queueLog = logOfQueue(image, this.#queue)
    if (queueLog === null && !mayGetLog(image, this.#queue)) return this.#waitForQueue()
    this.#missingSince = null
    if (queueLog === null) return this.#failed('it is a copy that is not promoted, or is being migrated')
    const all = this.#replaces === undefined ? [] : await this.#next()
    if (all.length === 0 && this.#replaces !== undefined) return 0
    await store.caughtUp()
    const response = await this.#parts.carry(queueLog, {
      from,
      about: this.#about,
      session: eraOf(await store.counters()),
      replaces: this.#replaces,
      sequence: ++this.#sequence,
      items: all.map(({ item }) => item),
    })
    if (response === UNKNOWN) return this.#failed(`${queueLog.name} has no leader that is ready`, false)
    const { session, results } = response
    if (results === null) {
      // A deposed leader cannot prove this, and so never takes the session back from its successor.
      await store.proveLeadership()
      this.#replaces = session
      return 0
    }
    await this.#settle(all, results)
    const full = results.find(result => typeof result === 'object' && 'full' in result)
    if (full !== undefined || !this.#wasFresh) this.#full = full?.full ?? null
    this.#failure = null
    this.#inVain = results.every(isPutOff) ? this.#inVain + 1 : 0
    if (this.#inVain === 0 || this.due.fresh.size > 0) return 0
    return full === undefined ? backoffMs(RETRY_MS, this.#inVain - 1) : RETRY_MS.max
  }

  async #waitForQueue(): Promise<number> {
    const now = this.#store.broker.expiryClock.monotonic()
    this.#missingSince ??= now
    if (this.isOrphaned && now >= this.#missingSince + ORPHANED_MS) {
      const all = await this.#next()
      await this.#settle(
        all,
        all.map(() => 'done'),
      )
    }
    return this.#failed('there is no such queue')
  }

  #failed(reason: string, isStuck = true): number {
    this.#failure = { reason, isStuck }
    return RETRY_MS.max
  }

  /** A large item goes alone. */
  async #next(): Promise<Sent[]> {
    const store = this.#store
    const all: Sent[] = []
    let bytes = 0
    const { fresh, putOff } = this.due
    this.#wasFresh = putOff.size === 0 || (fresh.size > 0 && !this.#wasFresh)
    for (const [high, entry] of [...(this.#wasFresh ? fresh : putOff).entries().take(store.steps.items)]) {
      if (bytes >= BYTES_USUAL) break
      if (entry.below !== undefined) {
        all.push({ high, entry, offset: entry.offset, item: { type: 'ask', family: entry.below } })
        continue
      }
      const row = store.table.withHighHalf(high)
      const item = row && (await store.read(reader => this.#itemAt(reader, row, entry)))
      // Its large texts are read apart, and may be those of a later version.
      if (store.table.withHighHalf(high)?.offset !== row?.offset) break
      if (item === undefined) {
        if (this.due.get(high) === entry) this.due.delete(high)
        continue
      }
      const own = JSON.stringify(item).length
      if (own >= BYTES_USUAL && all.length > 0) break
      all.push({ high, entry, offset: row!.offset, item })
      bytes += own
    }
    return all
  }

  /** Undefined: the other queue has nothing to hear. */
  #itemAt(reader: Reader, row: Row, entry: DueRow): FlowItem | undefined {
    if (this.#about === 'reports') {
      const report = reader.valueAt<StoredReport>(row, 'report')
      return report && itemOfReport(reader, report)
    }
    const link = isLive(row) ? reader.valueAt<StoredLink>(row, 'link') : undefined
    return link && itemOfLink(reader, link, entry)
  }

  async #settle(all: readonly Sent[], results: readonly FlowResult[]): Promise<void> {
    const store = this.#store
    const isLatest = ({ high, entry }: Sent): boolean => this.due.get(high) === entry
    const again = new Map<Sent, DueRow>()
    const answered: (readonly [Sent, FlowResult])[] = []
    for (const [i, sent] of all.entries()) {
      const result = results[i]!
      if (isPutOff(result)) again.set(sent, this.#putOff(sent.entry, result))
      else if (sent.item.type !== 'ask') answered.push([sent, result])
    }
    // It joins no other work, so the table has every change of its rows.
    await store.writeEach(answered, (transaction, [sent, result]) => {
      const row = store.table.withHighHalf(sent.high)
      // A later version has yet to be sent.
      if (row?.offset !== sent.offset) return
      const kind = this.#about === 'links' ? 'link' : 'report'
      const stored = transaction.valueAt<StoredLink | StoredReport>(row, kind)
      if (stored === undefined) return
      if ('outcome' in stored) dropReport(transaction, stored)
      else if (afterResponse(transaction, stored, sent.item, result) === 'needsJobs')
        again.set(sent, { ...sent.entry, withJobs: true, left: undefined })
    })
    for (const sent of all)
      if (isLatest(sent) && again.has(sent)) this.due.set(sent.high, again.get(sent)!)
      else if (isLatest(sent)) this.due.delete(sent.high)
  }

  #putOff(row: DueRow, result: FlowResult): DueRow {
    if (typeof result === 'object' && 'below' in result)
      return { ...row, left: result.below, below: result.family }
    const isFull = typeof result === 'object' && 'full' in result
    return { ...row, left: isFull ? this.#faultOf(result.full) : { count: 1 } }
  }
}

function isPutOff(result: FlowResult): boolean {
  return result === 'later' || (typeof result === 'object' && ('full' in result || 'below' in result))
}
