// Decides which finished jobs a queue keeps, and removes the others.

import type { JobSummary } from 'dmq-wire/rest/job-read-schemas'
import { unlessNotReady } from '../log/not-ready.ts'
import { childCount } from '../rules/family.ts'
import type { Keep } from '../rules/status.ts'
import type { Place, Row } from '../rules/table/status-table.ts'
import { placeOf, type StatusTable } from '../rules/table/status-table.ts'
import { hasMark, isLetterDue, MARKS } from '../rules/table/turn.ts'
import { forget } from './changes/steps.ts'
import type { Store } from './store.ts'
import type { Written } from './transaction.ts'

/**
 * A finished job is kept at least this long, so that its sender can read its result. Only the options of a
 * job itself can ask for less.
 */
export const HISTORY_MS_MIN = 60_000

const AT_ONCE = 2_000
const ROWS_MIN = 16
/** This margin covers a job that reached its age limit just after the last check. */
const MARGIN_MS = 1_000
const EVICTIONS_SHOWN_MS = 3_600_000
/**
 * An eviction frees at least this many rows. Otherwise each send to a full node would wait for an eviction of
 * its own.
 */
const COMPLETED_EVICTED_MIN = 2_000

export type Trim = Keep & { readonly list: 'completed' | 'failed' }

export class JobHistory {
  readonly #store: Store
  readonly #linksDropped: () => Promise<void>
  readonly #migration: { readonly deadMs: number }
  /** Holds the trims that finished jobs have requested with `keep`, and that have not run yet. */
  readonly #asked = new Map<string, Trim>()
  readonly #starts: Starts = { history: { place: null }, oldest: { place: null } }
  #evicted: { readonly at: number; readonly count: number } | null = null
  #cancelledAt = 0

  /**
   * `linksDropped` resolves once the links of deleted parents are deleted too, so that their rows are free.
   */
  constructor(store: Store, linksDropped: () => Promise<void>, migration: { readonly deadMs: number }) {
    this.#migration = migration
    this.#store = store
    this.#linksDropped = linksDropped
  }

  /** Called after each transaction. */
  written({ effects }: Written): void {
    for (const one of effects.of('trim')) this.#asked.set(`${one.list} ${one.count} ${one.ms}`, one)
  }

  get isTrimAsked(): boolean {
    return this.#asked.size > 0
  }

  /**
   * A request awaits this before its commit. So once a client learns that a job has finished, it no longer
   * finds the older jobs that this job's `keep` option removes.
   */
  async trimAsAsked(): Promise<void> {
    const trims = [...this.#asked.values()]
    this.#asked.clear()
    for (const one of trims) await trim(this.#store, one)
  }

  /**
   * Removes the jobs that exceed the history limits of their queue. Resolves with true if more may remain.
   */
  async expire(): Promise<boolean> {
    const failed = (await this.#expireDead()) + (await this.#expireCancelled())
    return failed + (await this.#expire('completed')) >= AT_ONCE
  }

  /** Resolves with the next time at which a finished job reaches one of the age limits. */
  async nextExpiry(): Promise<number> {
    const { table, queueLog, rules } = this.#store
    const { kept } = await this.#store.counters()
    const ages = [HISTORY_MS_MIN, rules.history.ms, this.deadMs, kept?.completed?.ms ?? 0]
    const reaches = (list: Trim['list'], ms: number): number => {
      const older = table.countUpTo(list, queueLog.now - ms - MARGIN_MS)
      return (table.slice(list, older, older + 1)[0]?.sortKey ?? Number.POSITIVE_INFINITY) + ms
    }
    return Math.min(...ages.flatMap(ms => [reaches('completed', ms), reaches('failed', ms)]))
  }

  async #expire(list: Trim['list']): Promise<number> {
    const store = this.#store
    const { history } = store.rules
    const kept = (await store.counters()).kept?.[list]
    const own = (name: keyof Starts): Limits => ({
      keptMs: HISTORY_MS_MIN,
      ...(list === 'completed' && this.#sparingIds(name)),
    })
    if (kept === undefined) return trim(store, { ...history, list }, own('history'))
    const ms = Math.max(history.ms, kept.ms ?? 0)
    const tooOld = kept.ms === undefined ? 0 : await trim(store, { list, ms }, own('oldest'))
    const from = store.table.countUpTo(list, kept.at)
    return tooOld + (await trim(store, { ...history, list }, { ...own('history'), from }))
  }

  #sparingIds(name: keyof Starts): Limits {
    return {
      isSpared: ({ turn }) => hasMark(turn, MARKS.keepsId),
      spared: this.#store.table.countMarked('completed', MARKS.keepsId),
      start: this.#starts[name],
    }
  }

  /** Dead jobs expire only if a user has set a limit on their number or their age. */
  async #expireDead(): Promise<number> {
    const { count } = this.#store.rules.dead
    const ms = this.deadMs
    if (count + ms === 0) return 0
    const rule = { list: 'failed', ...(count > 0 && { count }), ...(ms > 0 && { ms }) } as const
    return trim(this.#store, rule, { keptMs: HISTORY_MS_MIN })
  }

  /** Returns the age at which dead jobs are removed, or 0 if there is no age limit. */
  get deadMs(): number {
    return this.#store.rules.dead.ms ?? this.#migration.deadMs
  }

  /**
   * Cancelled jobs expire like completed ones, because someone has already decided about them, and no alert
   * would report that they fill the node. Finding them takes a scan of the dead jobs, so it is done rarely.
   */
  async #expireCancelled(): Promise<number> {
    const store = this.#store
    const { table, queueLog, rules } = store
    const cancelled = table.countMarked('failed', MARKS.cancelled)
    if (cancelled === 0 || Math.abs(queueLog.now - this.#cancelledAt) < HISTORY_MS_MIN) return 0
    const gone = await trim(
      store,
      { ...rules.history, list: 'failed' },
      {
        keptMs: HISTORY_MS_MIN,
        isSpared: ({ turn }) => !hasMark(turn, MARKS.cancelled),
        spared: table.count('failed') - cancelled,
      },
    )
    if (gone < AT_ONCE) this.#cancelledAt = queueLog.now
    return gone
  }

  /**
   * Removes up to `count` completed jobs, oldest first, for as long as the node lacks capacity. Resolves with
   * the number of jobs removed.
   */
  async evict(count: number, lacking: () => number): Promise<number> {
    const store = this.#store
    const rule = { list: 'completed', count: countEvictable(store.table) - count } as const
    let dropped = 0
    for (let last = 1; last > 0 && lacking() > 0; dropped += last) {
      const rowsMax = Math.max(lacking(), COMPLETED_EVICTED_MIN)
      last = await unlessNotReady(
        trim(store, rule, { ...this.#sparingIds('oldest'), keptMs: HISTORY_MS_MIN, rowsMax }),
        0,
      )
      await this.#linksDropped()
    }
    if (dropped > 0)
      this.#evicted = {
        at: store.broker.clock.monotonic(),
        count: (this.recentlyEvicted?.completed ?? 0) + dropped,
      }
    return dropped
  }

  get recentlyEvicted(): JobSummary['droppedEarly'] {
    const evicted = this.#evicted
    return evicted !== null && this.#store.broker.clock.monotonic() - evicted.at < EVICTIONS_SHOWN_MS
      ? { completed: evicted.count, failed: 0 }
      : undefined
  }
}

/**
 * BullMQ jobs with a custom id are not evictable, because removing one early would let its id be added again.
 */
export function countEvictable(table: StatusTable): number {
  return table.count('completed') - table.countMarked('completed', MARKS.keepsId)
}

/** All rows before this place are exempt from removal, so later scans start here. */
type Start = { place: Place | null }
type Starts = Record<'history' | 'oldest', Start>

type Limits = {
  /** Jobs that finished less than this long ago are always kept. */
  readonly keptMs?: number
  /** This many of the oldest jobs are skipped, and do not count towards the limit. */
  readonly from?: number
  /** The trim stops once it has freed this many jobs and links. */
  readonly rowsMax?: number
  /** Rows that pass this test are kept, and do not count towards the limit. `spared` is their number. */
  readonly isSpared?: (row: Row) => boolean
  readonly spared?: number
  readonly start?: Start
}

/** Returns the oldest rows that exceed the limit on number or age, at most a few thousand at a time. */
function rowsBeyond({ table, queueLog, rules }: Store, { list, count, ms }: Trim, limits: Limits): Row[] {
  const { keptMs = 0, from = 0, spared = 0, isSpared, start = { place: null } } = limits
  let excess = count === undefined ? 0 : table.count(list) - from - spared - count
  const oldEnd = ms === undefined ? 0 : table.countUpTo(list, queueLog.now - ms)
  const end = keptMs === 0 ? table.count(list) : table.countUpTo(list, queueLog.now - keptMs)
  // A job must stay until its dead letter is written, because the job is the only source for that letter.
  const isNeeded = (row: Row): boolean =>
    isLetterDue(row) || (list === 'failed' && rules.deadHoldsKey && hasMark(row.turn, MARKS.holdsKey))
  const rows: Row[] = []
  let rank = Math.max(from, start.place === null ? 0 : table.countBefore(list, start.place))
  const hasMore = (): boolean => rank < end && (excess > 0 || rank < oldEnd) && rows.length < AT_ONCE
  while (hasMore())
    for (const row of table.slice(
      list,
      rank,
      rank + Math.min(AT_ONCE, Math.max(excess, oldEnd - rank, ROWS_MIN)),
    )) {
      if (!hasMore()) break
      rank += 1
      if (rows.length === 0) start.place = placeOf(row)
      if (isSpared?.(row)) continue
      excess -= 1
      if (!isNeeded(row)) rows.push(row)
    }
  return rows
}

/** Removes the oldest finished jobs. Resolves with their number. */
async function trim(store: Store, rule: Trim, limits: Limits = {}): Promise<number> {
  const { keptMs = 0, rowsMax = Number.POSITIVE_INFINITY } = limits
  // A job whose removal fits into no batch stays. It is not counted, or the callers would retry it for ever.
  let gone = 0
  let freed = 0
  await store.writeEach(
    rowsBeyond(store, rule, limits),
    (transaction, row) => {
      if (freed >= rowsMax) return 0
      const status = store.table.isCurrent(row) ? transaction.statusAt(row) : undefined
      if (status === undefined) return 1
      forget(transaction, status, keptMs > 0 ? 'lost' : 'removed')
      return 1 + (status.children ? childCount(status.children) : 0)
    },
    (_, rows) => {
      gone += Math.sign(rows)
      freed += rows
    },
  )
  return gone
}
