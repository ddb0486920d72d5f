import { KeyLanes } from '../../rules/keys/key-lanes.ts'
import type { KeyRules } from '../../rules/keys/lane.ts'
import type { Store } from '../store.ts'
import { ExpectedChildren } from './expected-children.ts'

/** Building the lanes takes a sort of all jobs, so they are kept for this long after their last use. */
const KEPT_MS = 60_000

/**
 * Keeps the lanes of a queue in memory while they are needed. A lane is the scheduling state of one key. A
 * queue whose keys do not affect scheduling pays nothing for them.
 */
export class Keys {
  readonly expected: ExpectedChildren
  readonly #store: Store
  #lanes: KeyLanes | null = null
  #isUsed = false
  #usedAt = 0
  #names: { readonly all: Map<number, string>; readonly since: number } | null = null
  /** Counts, for each key, the jobs that were removed while their workers may still be running them. */
  readonly #runningOn = new Map<number, number>()

  constructor(store: Store) {
    this.#store = store
    this.expected = new ExpectedChildren(store)
  }

  /** Returns null if jobs start regardless of their keys. */
  get lanes(): KeyLanes | null {
    const { rules, table } = this.#store
    return rules.isFair || rules.jobsPerKey > 0 || this.canStopJobs || table.count('parked') > 0
      ? this.required
      : null
  }

  /** Returns true if a job may have to wait because of its key. */
  get canStopJobs(): boolean {
    const { rules, table } = this.#store
    const hasLimits = rules.runningPerKey > 0 || rules.ratePerKey !== null
    return hasLimits || table.count('keyHolds') + table.count('keySettings') > 0
  }

  /**
   * Returns the latest time at which a hold on a key has ended. It stays available even if keys have not
   * affected scheduling since then.
   */
  get lastHoldEnd(): number {
    return this.#lanes?.lastHoldEnd ?? 0
  }

  get required(): KeyLanes {
    const { rules, table, queueLog, steps } = this.#store
    this.#isUsed = true
    if (this.#lanes?.table === table && areSame(this.#lanes.rules, rules)) return this.#lanes
    this.#lanes = new KeyLanes(table, rules, () => queueLog.now, steps.parking.retrying)
    for (const [keyHash, count] of this.#runningOn)
      for (let i = 0; i < count; i++) this.#lanes.runsOn(keyHash, 1)
    return this.#lanes
  }

  runsOn(keyHash: number, by: 1 | -1): void {
    const count = (this.#runningOn.get(keyHash) ?? 0) + by
    if (count === 0) this.#runningOn.delete(keyHash)
    else this.#runningOn.set(keyHash, count)
    this.#lanes?.runsOn(keyHash, by)
  }

  /** Returns the cache of key names that recent searches have read, by key hash. */
  searchedNames(): Map<number, string> {
    this.#names = { all: this.#names?.all ?? new Map(), since: this.#store.broker.clock.monotonic() }
    return this.#names.all
  }

  /** Call this periodically to free the lanes and the cached names that are no longer used. */
  dropIfUnused(): void {
    const now = this.#store.broker.clock.monotonic()
    this.expected.dropSettled()
    this.lanes?.wake()
    if (now - (this.#names?.since ?? now) > KEPT_MS) this.#names = null
    if (this.#isUsed) this.#usedAt = now
    this.#isUsed = false
    if (now - this.#usedAt < KEPT_MS) return
    this.#lanes?.table.watch(null)
    this.#lanes = null
  }
}

function areSame(a: KeyRules, b: KeyRules): boolean {
  return (
    a === b ||
    (a.isFair === b.isFair &&
      a.isOrdered === b.isOrdered &&
      a.deadHoldsKey === b.deadHoldsKey &&
      a.runningPerKey === b.runningPerKey &&
      a.jobsPerKey === b.jobsPerKey &&
      a.ratePerKey?.intervalUs === b.ratePerKey?.intervalUs)
  )
}
