// The finished jobs that a queue keeps, and how they go.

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

/** A finished job is kept this long at least, so that its sender can read its result. Only a job itself can ask for less. */
export const HISTORY_MS_MIN = 60_000

const AT_ONCE = 2_000
const ROWS_MIN = 16
/** A job may have reached its age just after the last look. */
const MARGIN_MS = 1_000
const EVICTIONS_SHOWN_MS = 3_600_000
/** Completed jobs give way by so many rows at least, or each send on a full node would wait for a write of its own. */
const COMPLETED_EVICTED_MIN = 2_000

export type Trim = Keep & { readonly list: 'completed' | 'failed' }

export class JobHistory {
  readonly #store: Store
  readonly #linksDropped: () => Promise<void>
  readonly #migration: { readonly deadMs: number }
  /** What finished jobs have asked for with `keep`, and is not done yet. */
  readonly #asked = new Map<string, Trim>()
  readonly #starts: Starts = { history: { place: null }, oldest: { place: null } }
  #evicted: { readonly at: number; readonly count: number } | null = null
  #cancelledAt = 0

  /** `linksDropped` resolves when the links of deleted parents are gone too, and so their rows are free. */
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

  /** A request awaits this before its commit, so a client that hears of a job's end no longer finds the jobs that it has pushed out. */
  async trimAsAsked(): Promise<void> {
    const trims = [...this.#asked.values()]
    this.#asked.clear()
    for (const one of trims) await trim(this.#store, one)
  }

  /** Removes the jobs that are beyond the history of their queue. Resolves with whether more may be. */
  async expire(): Promise<boolean> {
    const failed = (await this.#expireDead()) + (await this.#expireCancelled())
    return failed + (await this.#expire('completed')) >= AT_ONCE
  }

  /** Resolves with the time at which the next finished job reaches an age that matters. */
  async nextExpiry(): Promise<number> {
    const { table, schedule, rules } = this.#store
    const { kept } = await this.#store.counters()
    const ages = [HISTORY_MS_MIN, rules.history.ms, this.deadMs, kept?.completed?.ms ?? 0]
    const reaches = (list: Trim['list'], ms: number): number => {
      const older = table.countUpTo(list, schedule.now - ms - MARGIN_MS)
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

  /** Only by what a user has set. */
  async #expireDead(): Promise<number> {
    const { count } = this.#store.rules.dead
    const ms = this.deadMs
    if (count + ms === 0) return 0
    const rule = { list: 'failed', ...(count > 0 && { count }), ...(ms > 0 && { ms }) } as const
    return trim(this.#store, rule, { keptMs: HISTORY_MS_MIN })
  }

  /** 0: no age ends a dead job. */
  get deadMs(): number {
    return this.#store.rules.dead.ms ?? this.#migration.deadMs
  }

  /** Somebody has decided about these, and no alert would tell that they fill the node. To find them takes a walk through the dead jobs. */
  async #expireCancelled(): Promise<number> {
    const store = this.#store
    const { table, schedule, rules } = store
    const cancelled = table.countMarked('failed', MARKS.cancelled)
    if (cancelled === 0 || Math.abs(schedule.now - this.#cancelledAt) < HISTORY_MS_MIN) return 0
    const gone = await trim(
      store,
      { ...rules.history, list: 'failed' },
      {
        keptMs: HISTORY_MS_MIN,
        isSpared: ({ turn }) => !hasMark(turn, MARKS.cancelled),
        spared: table.count('failed') - cancelled,
      },
    )
    if (gone < AT_ONCE) this.#cancelledAt = schedule.now
    return gone
  }

  /** Removes up to `count` completed jobs while the node lacks capacity, the oldest first. Resolves with how many have gone. */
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

/** A job of BullMQ that went early would let its id be added again. */
export function countEvictable(table: StatusTable): number {
  return table.count('completed') - table.countMarked('completed', MARKS.keepsId)
}

/** All rows before this place are spared, so no later look has to pass them again. */
type Start = { place: Place | null }
type Starts = Record<'history' | 'oldest', Start>

type Limits = {
  /** Younger jobs stay in any case. */
  readonly keptMs?: number
  /** So many of the oldest are left alone, and do not count. */
  readonly from?: number
  /** It ends when so many jobs and links are freed. */
  readonly rowsMax?: number
  /** These stay, and do not count. `spared`: their number. */
  readonly isSpared?: (row: Row) => boolean
  readonly spared?: number
  readonly start?: Start
}

/** Returns the oldest rows that are too many or too old, a few thousand at most. */
function rowsBeyond({ table, schedule, rules }: Store, { list, count, ms }: Trim, limits: Limits): Row[] {
  const { keptMs = 0, from = 0, spared = 0, isSpared, start = { place: null } } = limits
  let excess = count === undefined ? 0 : table.count(list) - from - spared - count
  const oldEnd = ms === undefined ? 0 : table.countUpTo(list, schedule.now - ms)
  const end = keptMs === 0 ? table.count(list) : table.countUpTo(list, schedule.now - keptMs)
  // A dead letter that is still to be written has no other source.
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
  // One whose removal fits into no write stays. If it counted, the callers would try it for ever.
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
