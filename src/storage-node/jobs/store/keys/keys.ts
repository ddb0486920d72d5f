import { KeyLanes } from '../../rules/keys/key-lanes.ts'
import type { KeyRules } from '../../rules/keys/lane.ts'
import type { Store } from '../store.ts'
import { ExpectedChildren } from './expected-children.ts'

/** To build the lanes takes a sort of all jobs, so they stay for a while after their last use. */
const KEPT_MS = 60_000

/** Has the lanes of a schedule's keys while they are needed. A queue whose keys make no difference pays nothing for them. */
export class Keys {
  readonly expected: ExpectedChildren
  readonly #store: Store
  #lanes: KeyLanes | null = null
  #isUsed = false
  #usedAt = 0
  #names: { readonly all: Map<number, string>; readonly since: number } | null = null
  /** For each key, the jobs that are removed while their workers may still run them. */
  readonly #runningOn = new Map<number, number>()

  constructor(store: Store) {
    this.#store = store
    this.expected = new ExpectedChildren(store)
  }

  /** Null: jobs begin whatever their keys are. */
  get lanes(): KeyLanes | null {
    const { rules, table } = this.#store
    return rules.isFair || rules.jobsPerKey > 0 || this.canStopJobs || table.count('parked') > 0
      ? this.required
      : null
  }

  /** True: a job may have to wait for its key. */
  get canStopJobs(): boolean {
    const { rules, table } = this.#store
    const hasLimits = rules.runningPerKey > 0 || rules.ratePerKey !== null
    return hasLimits || table.count('keyHolds') + table.count('keySettings') > 0
  }

  /** No hold of a key has ended later. It is known also if keys make no difference since then. */
  get lastHoldEnd(): number {
    return this.#lanes?.lastHoldEnd ?? 0
  }

  get required(): KeyLanes {
    const { rules, table, schedule, steps } = this.#store
    this.#isUsed = true
    if (this.#lanes?.table === table && areSame(this.#lanes.rules, rules)) return this.#lanes
    this.#lanes = new KeyLanes(table, rules, () => schedule.now, steps.parking.retrying)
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

  /** Returns the names that searches have lately read, by their hashes. */
  searchedNames(): Map<number, string> {
    this.#names = { all: this.#names?.all ?? new Map(), since: this.#store.broker.clock.monotonic() }
    return this.#names.all
  }

  /** To be called now and then. */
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
