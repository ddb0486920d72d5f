import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { FlowItem, FlowResult } from '../../../shared/protocol/peers/flow-messages.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { logOfQueue, mayGetLog } from '../log/log-of-queue.ts'
import type { Routine } from '../log/routine.ts'
import { isLive } from '../rules/table/link-rows.ts'
import type { Row } from '../rules/table/status-table.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import { dropReport } from '../store/changes/flow-rows.ts'
import { eraOf } from '../store/counters.ts'
import type { Outgoing } from '../store/effects.ts'
import type { Reader } from '../store/reader.ts'
import type { Store } from '../store/store.ts'
import type { Carried, CarryResponse } from './inbox.ts'
import { afterResponse, itemOfLink, itemOfReport } from './items.ts'

const ITEMS_MAX = 500
const BYTES_USUAL = 512 * 1024
const RETRY_MS = { soon: 5, usual: 200 }
/** The reports for a deleted queue wait this long for its restore. After a later one, the children that are no longer kept run again. */
const ORPHANED_MS = 86_400_000

export type Carry = (schedule: Topic, request: Carried) => Promise<CarryResponse | Unknown>

/** A row as it was when its item was made. */
type Sent = { readonly high: number; readonly entry: Entry; readonly offset: number; readonly item: FlowItem }
/** `withJobs`: its child is thought to be missing. */
type Entry = { readonly number: number; readonly withJobs: boolean }

/**
 * Tells one queue of the links, or of the reports, that are meant for it. One request is under way, and only about committed rows.
 * Its receiver refuses all earlier ones from then on, also those of an earlier leader. So when a row is due no longer, nothing
 * about it can arrive any more.
 */
export class Outbox {
  readonly routine: Routine
  /** Why its queue does not take what is due; null: it does. */
  error: string | null = null
  readonly #store: Store
  readonly #carry: Carry
  readonly #about: Outgoing['about']
  readonly #queue: string
  /** By the first halves of the ids of their rows, in the order of their numbers. */
  readonly #due = new Map<number, Entry>()
  #entries = 0
  #waiters: { readonly number: number; readonly resolve: () => void }[] = []
  #sequence = 0
  /** Since when its queue has not existed; null: it does. */
  #missingSince: number | null = null
  /** The session that the receiver had when this node was proved to lead. Undefined: that is still to be asked. */
  #replaces: string | undefined

  constructor(store: Store, carry: Carry, about: Outgoing['about'], queue: string) {
    this.#store = store
    this.#carry = carry
    this.#about = about
    this.#queue = queue
    this.routine = store.routine(store.broker.clock, () => this.#sendAll())
  }

  get size(): number {
    return this.#due.size
  }

  /** True: it has only reports for parents whose queue is deleted, so no job waits for it. */
  get isOrphaned(): boolean {
    return this.#about === 'reports' && this.#missingSince !== null
  }

  has(high: number): boolean {
    return this.#due.has(high)
  }

  add(high: number, withJobs: boolean): void {
    this.#due.delete(high)
    this.#due.set(high, { number: ++this.#entries, withJobs })
  }

  /** Resolves when all that is due now has had a response, or cannot be sent. */
  flushed(): Promise<void> | undefined {
    if (this.#due.size === 0 || this.error !== null) return undefined
    return new Promise(resolve => this.#waiters.push({ number: this.#entries, resolve }))
  }

  stop(): void {
    this.#due.clear()
    this.#tellWaiters()
  }

  #tellWaiters(): void {
    const first = this.error === null ? this.#due.values().next().value?.number : undefined
    const isDone = ({ number }: { readonly number: number }): boolean => first === undefined || number < first
    for (const waiter of this.#waiters) if (isDone(waiter)) waiter.resolve()
    this.#waiters = this.#waiters.filter(waiter => !isDone(waiter))
  }

  async #sendAll(): Promise<number> {
    while (this.#due.size > 0 && this.#store.schedule.isOurs) {
      const pauseMs = await this.#sendSome()
      this.#tellWaiters()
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
    const response = await this.#carry(schedule, {
      from,
      about: this.#about,
      session: eraOf(await store.counters()),
      replaces: this.#replaces,
      sequence: ++this.#sequence,
      items: all.map(({ item }) => item),
    })
    if (response === UNKNOWN) return this.#failed(`${schedule.name} has no leader that is ready`)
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
    if (results.some(result => result !== 'later' && !(typeof result === 'object' && 'full' in result)))
      return 0
    return full === undefined ? RETRY_MS.soon : RETRY_MS.usual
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

  #failed(error: string): number {
    this.error = error
    return RETRY_MS.usual
  }

  /** A large item goes alone. */
  async #next(): Promise<Sent[]> {
    const store = this.#store
    const all: Sent[] = []
    let bytes = 0
    for (const [high, entry] of [...this.#due.entries().take(ITEMS_MAX)]) {
      if (bytes >= BYTES_USUAL) break
      const row = store.table.withHighHalf(high)
      const item = row && (await store.read(reader => this.#itemAt(reader, row, entry)))
      // Its large texts are read apart, and may be those of a later version.
      if (store.table.withHighHalf(high)?.offset !== row?.offset) break
      if (item === undefined) {
        if (this.#due.get(high) === entry) this.#due.delete(high)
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
    const answered: (readonly [Sent, FlowResult])[] = []
    for (const [i, sent] of all.entries()) {
      const result = results[i]!
      if (result === 'later' || (typeof result === 'object' && 'full' in result))
        again.set(sent, sent.entry.withJobs)
      else answered.push([sent, result])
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
      if (isLatest(sent) && again.has(sent)) this.add(sent.high, again.get(sent)!)
      else if (isLatest(sent)) this.#due.delete(sent.high)
  }
}
