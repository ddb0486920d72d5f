import { backoffMs } from '../../../shared/base/backoff.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { FlowItem, FlowResult, Left } from '../../../shared/protocol/peers/flow-messages.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { logOfQueue, mayGetLog } from '../log/log-of-queue.ts'
import type { Routine } from '../log/routine.ts'
import { familyOf, isLive } from '../rules/table/link-rows.ts'
import type { Row } from '../rules/table/status-table.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import { dropReport } from '../store/changes/flow-rows.ts'
import { eraOf } from '../store/counters.ts'
import type { Outgoing } from '../store/effects.ts'
import type { Reader } from '../store/reader.ts'
import type { Store } from '../store/store.ts'
import type { Carried, CarryResponse } from './inbox.ts'
import { afterResponse, itemOfLink, itemOfReport } from './items.ts'
import { together } from './pending.ts'

const BYTES_USUAL = 512 * 1024
const RETRY_MS = { first: 2, max: 200 }
/** The reports for a deleted queue wait this long for its restore. After a later one, the children that are no longer kept run again. */
const ORPHANED_MS = 86_400_000

export type Carry = (schedule: Topic, request: Carried) => Promise<CarryResponse | Unknown>

/** A row as it was when its item was made. */
type Sent = { readonly high: number; readonly entry: Entry; readonly offset: number; readonly item: FlowItem }
type Entry = {
  /** True: its child is thought to be missing. */
  readonly withJobs: boolean
  /** Of a link. 0: it is a report. */
  readonly family: number
  /** Of its row, when that became due. */
  readonly offset: number
  /** True: its receiver has put it off. */
  readonly isRepeat: boolean
}
/** The links of one family that are due. `below`: what the last response has said of the descendants of one. */
type Due = { count: number; below: Left | null }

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
  readonly routine: Routine
  /** Why its queue does not take what is due; null: it does. */
  error: string | null = null
  #isStuck = false
  readonly #store: Store
  readonly #parts: OutboxParts
  readonly #about: Outgoing['about']
  readonly #queue: string
  /** By the first halves of the ids of their rows, in the order in which they are sent. */
  readonly #due = new Map<number, Entry>()
  readonly #families = new Map<number, Due>()
  #repeats = 0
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
    this.routine = store.routine(store.broker.clock, () => this.#sendAll())
  }

  get size(): number {
    return this.#due.size
  }

  get isQueueMissing(): boolean {
    return this.#missingSince !== null
  }

  /** True: it has only reports for parents whose queue is deleted, so no job waits for it. */
  get isOrphaned(): boolean {
    return this.#about === 'reports' && this.isQueueMissing
  }

  has(high: number): boolean {
    return this.#due.has(high)
  }

  add(high: number, withJobs: boolean): void {
    const row = this.#store.table.withHighHalf(high)
    const family = row?.list === 'links' ? familyOf(row) : 0
    this.#set(high, { withJobs, family, offset: row?.offset ?? 0, isRepeat: false })
  }

  #set(high: number, entry: Entry): void {
    const due = this.#families.getOrInsertComputed(entry.family, () => ({ count: 0, below: null }))
    due.count += 1
    this.#delete(high)
    this.#due.set(high, entry)
    this.#repeats += Number(entry.isRepeat)
  }

  #delete(high: number): void {
    const entry = this.#due.get(high)
    if (entry === undefined) return
    this.#due.delete(high)
    this.#repeats -= Number(entry.isRepeat)
    if (--this.#families.get(entry.family)!.count === 0) this.#families.delete(entry.family)
  }

  /** Those with links that are due. */
  get families(): Iterable<number> {
    return this.#families.keys()
  }

  leftOf(family: number): Left | null {
    const due = this.#families.get(family)
    return due === undefined ? null : together(this.#left(due.count), due.below)
  }

  leftAmong(highs: readonly number[]): Left | null {
    const count = highs.reduce((sum, high) => sum + Number(this.#due.has(high)), 0)
    return count === 0 ? null : this.#left(count)
  }

  #left(count: number): Left {
    if (this.error === null) return { count }
    return {
      count,
      fault: `the queue ${this.#queue} does not take it (${this.error})`,
      isStuck: this.#isStuck,
    }
  }

  /** Yields the rows that were due before the log had this offset. */
  *before(offset: number): Generator<number> {
    for (const [high, entry] of this.#due) if (entry.offset < offset) yield high
  }

  stop(): void {
    this.#due.clear()
    this.#families.clear()
  }

  async #sendAll(): Promise<number> {
    while (this.#due.size > 0 && this.#store.schedule.isOurs) {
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
    if (!store.schedule.isOfQueue)
      return this.#failed(`only ${scheduleNameOf(from)} runs the flows of ${from}`)
    const schedule = logOfQueue(image, this.#queue)
    if (schedule === null && !mayGetLog(image, this.#queue)) return this.#waitForQueue()
    this.#missingSince = null
    if (schedule === null) return this.#failed('it is a copy that is not promoted, or is being migrated')
    const all = this.#replaces === undefined ? [] : await this.#next()
    if (all.length === 0 && this.#replaces !== undefined) return 0
    await store.caughtUp()
    const response = await this.#parts.carry(schedule, {
      from,
      about: this.#about,
      session: eraOf(await store.counters()),
      replaces: this.#replaces,
      sequence: ++this.#sequence,
      items: all.map(({ item }) => item),
    })
    if (response === UNKNOWN) return this.#failed(`${schedule.name} has no leader that is ready`, false)
    const { session, results } = response
    if (results === null) {
      // A deposed leader cannot prove this, and so never takes the session back from its successor.
      await store.proveLeadership()
      this.#replaces = session
      return 0
    }
    await this.#settle(all, results)
    const full = results.find(result => typeof result === 'object' && 'full' in result)
    this.error = full?.full ?? null
    this.#isStuck = true
    this.#inVain = results.every(isPutOff) ? this.#inVain + 1 : 0
    if (this.#inVain > 0 && full !== undefined) return RETRY_MS.max
    // What waits for other queues must not hold up new rows behind it.
    return this.#inVain === 0 || this.#due.size > this.#repeats ? 0 : backoffMs(RETRY_MS, this.#inVain - 1)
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

  #failed(error: string, isStuck = true): number {
    this.error = error
    this.#isStuck = isStuck
    return RETRY_MS.max
  }

  /** A large item goes alone. */
  async #next(): Promise<Sent[]> {
    const store = this.#store
    const all: Sent[] = []
    let bytes = 0
    for (const [high, entry] of [...this.#due.entries().take(store.steps.items)]) {
      if (bytes >= BYTES_USUAL) break
      const row = store.table.withHighHalf(high)
      const item = row && (await store.read(reader => this.#itemAt(reader, row, entry)))
      // Its large texts are read apart, and may be those of a later version.
      if (store.table.withHighHalf(high)?.offset !== row?.offset) break
      if (item === undefined) {
        if (this.#due.get(high) === entry) this.#delete(high)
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
  #itemAt(reader: Reader, row: Row, entry: Entry): FlowItem | undefined {
    if (this.#about === 'reports') {
      const report = reader.valueAt<StoredReport>(row, 'report')
      return report && itemOfReport(reader, report)
    }
    const link = isLive(row) ? reader.valueAt<StoredLink>(row, 'link') : undefined
    return link && itemOfLink(reader, link, entry)
  }

  async #settle(all: readonly Sent[], results: readonly FlowResult[]): Promise<void> {
    const store = this.#store
    const isLatest = ({ high, entry }: Sent): boolean => this.#due.get(high) === entry
    const again = new Map<Sent, boolean>()
    const belows = new Map<number, Left | null>()
    const answered: (readonly [Sent, FlowResult])[] = []
    for (const [i, sent] of all.entries()) {
      const result = results[i]!
      const below = typeof result === 'object' && 'below' in result ? result.below : null
      if (isPutOff(result)) again.set(sent, sent.entry.withJobs && below === null)
      else answered.push([sent, result])
      belows.set(sent.entry.family, together(belows.get(sent.entry.family) ?? null, below))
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
      else if (afterResponse(transaction, stored, sent.item, result) === 'needsJobs') again.set(sent, true)
    })
    for (const sent of all)
      if (isLatest(sent) && again.has(sent)) {
        const withJobs = again.get(sent)!
        this.#set(sent.high, { ...sent.entry, withJobs, isRepeat: sent.entry.withJobs || !withJobs })
      } else if (isLatest(sent)) this.#delete(sent.high)
    for (const [family, below] of belows) {
      const due = this.#families.get(family)
      if (due !== undefined) due.below = below
    }
  }
}

function isPutOff(result: FlowResult): boolean {
  return result === 'later' || (typeof result === 'object' && ('full' in result || 'below' in result))
}
