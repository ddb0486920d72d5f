// The finished jobs that a queue keeps, and how they go.

import type { TrackedSummary } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import { isLetterDue } from '../../queues/table/turn.ts'
import { childCount } from '../../queues/tracked/family.ts'
import type { Keep } from '../../queues/tracked/status.ts'
import { unlessNotReady } from '../schedule/not-ready.ts'
import { forget, strandLetter } from './changes/steps.ts'
import type { Store } from './store.ts'
import type { Written } from './transaction.ts'

/** A finished job is kept this long at least, so that its sender can read its result. Only a job itself can ask for less. */
export const HISTORY_MS_MIN = 60_000

const AT_ONCE = 2_000
const EVICTIONS_SHOWN_MS = 3_600_000
/** Completed jobs give way by so many rows at least, or each send on a full node would wait for a write of its own. */
const COMPLETED_EVICTED_MIN = 2_000

export type Trim = Keep & { readonly list: 'completed' | 'failed' }

export class JobHistory {
  readonly #store: Store
  readonly #linksDropped: () => Promise<void>
  /** What finished jobs have asked for with `keep`, and is not done yet. */
  readonly #asked = new Map<string, Trim>()
  #evicted: { readonly at: number; readonly counts: TrackedSummary['droppedEarly'] } | null = null

  /** `linksDropped` resolves when the links of deleted parents are gone too, and so their rows are free. */
  constructor(store: Store, linksDropped: () => Promise<void>) {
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
    return (
      (await trimHistory(this.#store, 'completed')) + (await trimHistory(this.#store, 'failed')) >= AT_ONCE
    )
  }

  /** Removes up to `count` finished jobs while the node lacks capacity, the oldest first. Resolves with how many have gone. */
  async evict(list: Trim['list'], count: number, lacking: () => number): Promise<number> {
    const store = this.#store
    const kept = store.table.count(list) - count
    let dropped = 0
    for (let last = 1; last > 0 && lacking() > 0; dropped += last) {
      const rows = Math.max(lacking(), list === 'completed' ? COMPLETED_EVICTED_MIN : 0)
      last = await unlessNotReady(trim(store, { list, count: kept }, HISTORY_MS_MIN, 0, rows), 0)
      await this.#linksDropped()
    }
    if (dropped > 0) {
      const before = this.recentlyEvicted ?? { completed: 0, failed: 0 }
      this.#evicted = {
        at: store.broker.clock.monotonic(),
        counts: { ...before, [list]: before[list] + dropped },
      }
    }
    return dropped
  }

  /** The failed jobs that only their workers' `keep` holds beyond the history of their queue. */
  get extraFailed(): number {
    return countBeyond(this.#store, { ...this.#store.rules.history, list: 'failed' })
  }

  get recentlyEvicted(): TrackedSummary['droppedEarly'] {
    const { at = 0, counts } = this.#evicted ?? {}
    return this.#store.broker.clock.monotonic() - at < EVICTIONS_SHOWN_MS ? counts : undefined
  }
}

/** Counts the finished jobs that are too many or too old, among those from one rank on. */
function countBeyond(
  { table, schedule }: Store,
  { list, count = Number.POSITIVE_INFINITY, ms }: Trim,
  from = 0,
): number {
  const tooOld = ms === undefined ? 0 : table.countUpTo(list, schedule.now - ms)
  return Math.max(0, Math.max(table.count(list) - count, tooOld) - from)
}

/**
 * Removes the oldest finished jobs, a few thousand at most. Resolves with their number. `keptMs`: younger ones stay in any case.
 * `from`: so many of the oldest are left alone, and do not count. `rowsMax`: it ends when so many jobs and links are freed.
 */
async function trim(
  store: Store,
  rule: Trim,
  keptMs = 0,
  from = 0,
  rowsMax = Number.POSITIVE_INFINITY,
): Promise<number> {
  const { table } = store
  const { list } = rule
  const wanted = countBeyond(store, rule, from)
  const going =
    wanted === 0 || keptMs === 0
      ? wanted
      : Math.min(wanted, table.countUpTo(list, store.schedule.now - keptMs) - from)
  if (going <= 0) return 0
  // One whose removal fits into no write stays. If it counted, the callers would try it for ever.
  let gone = 0
  let freed = 0
  await store.writeEach(
    // A dead letter that is still to be written has no other source.
    table.slice(list, from, from + Math.min(going, AT_ONCE)).filter(row => !isLetterDue(row)),
    (transaction, row) => {
      if (freed >= rowsMax) return 0
      const status = store.table.isCurrent(row) ? transaction.statusAt(row) : undefined
      if (status === undefined) return 1
      strandLetter(transaction, status)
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

async function trimHistory(store: Store, list: Trim['list']): Promise<number> {
  const { history } = store.rules
  const kept = (await store.counters()).kept?.[list]
  if (kept === undefined) return trim(store, { ...history, list }, HISTORY_MS_MIN)
  const ms = Math.max(history.ms, kept.ms ?? 0)
  const tooOld = kept.ms === undefined ? 0 : await trim(store, { list, ms }, HISTORY_MS_MIN)
  const from = store.table.countUpTo(list, kept.at)
  return tooOld + (await trim(store, { ...history, list }, HISTORY_MS_MIN, from))
}
