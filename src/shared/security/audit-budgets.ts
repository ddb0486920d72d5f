import type { AuditFacts } from './audit-event.ts'
import type { SecurityClock } from './security.ts'

const WINDOW_MS = 60_000
/** Different events of one type that one user gets in a window. Changes that succeed have no limit, so that no flood hides a deletion. */
const OF_A_USER_MAX = 1_000
/** The same for failed logins, whose names and addresses unauthenticated clients choose. */
const FAILED_LOGINS_MAX = { ofAnAddress: 20, inAll: 1_000 } as const
/** Beyond this, further events are not compared with earlier ones. */
const REMEMBERED_MAX = 100_000

/** The events of one user and type, or the failed logins of one address, in this window. */
type Budget = { readonly who: AuditFacts; left: number; readonly beyond: Counted }
/** The times are those of the first and the last that were counted, in epoch milliseconds. */
type Counted = { count: number; firstAt: number; lastAt: number }
/** `time`: of the last event that it stands for. `since`: of the first. */
export type Summary = AuditFacts & { readonly count: number; readonly time: string; readonly since: string }

/** Lets the first of equal events pass, and counts the others. At the end of each minute, the counts become events of their own. */
export class AuditBudgets {
  readonly #clock: SecurityClock
  readonly #summarize: (summary: Summary) => void
  #repeats = new Map<string, { readonly facts: AuditFacts; readonly counted: Counted }>()
  #budgets = new Map<string, Budget>()
  #failedLogins = 0
  #endsAt = Number.NEGATIVE_INFINITY
  #timer: { cancel(): void } | null = null

  constructor(clock: SecurityClock, summarize: (summary: Summary) => void) {
    this.#clock = clock
    this.#summarize = summarize
  }

  /** False: the event is only counted. */
  admits(facts: AuditFacts): boolean {
    if (this.#clock.monotonic() >= this.#endsAt) {
      this.endWindow()
      this.#endsAt = this.#clock.monotonic() + WINDOW_MS
    }
    const key = JSON.stringify(facts)
    const repeat = this.#repeats.get(key)
    const budget = repeat === undefined ? this.#budgetOf(facts) : null
    if (budget === null || budget.left === 0) {
      const counted = budget?.beyond ?? repeat!.counted
      counted.lastAt = this.#clock.epoch()
      if (counted.count++ === 0) counted.firstAt = counted.lastAt
      this.#endWindowInTime()
      return false
    }

    budget.left -= 1
    if (facts.type === 'loginFailed') this.#failedLogins += 1
    if (this.#repeats.size < REMEMBERED_MAX) this.#repeats.set(key, { facts, counted: noneCounted() })
    return true
  }

  /** True if this event, or an equal one, has passed in this window. */
  hasPassed(facts: AuditFacts): boolean {
    return this.#repeats.has(JSON.stringify(facts))
  }

  #budgetOf({ type, error, principal = '', address = '' }: AuditFacts): Budget {
    const isUnauthenticated = type === 'loginFailed'
    const isCrowd = isUnauthenticated && this.#failedLogins >= FAILED_LOGINS_MAX.inAll
    const isDone = type === 'change' && error === undefined
    const key = `${type} ${isDone} ${isCrowd ? '' : isUnauthenticated ? address : principal}`
    const budget = this.#budgets.get(key) ?? {
      who: isCrowd ? { type } : isUnauthenticated ? { type, address } : { type, principal },
      left: isCrowd
        ? 0
        : isUnauthenticated
          ? FAILED_LOGINS_MAX.ofAnAddress
          : isDone
            ? Number.POSITIVE_INFINITY
            : OF_A_USER_MAX,
      beyond: noneCounted(),
    }
    this.#budgets.set(key, budget)
    return budget
  }

  /** Counts are told also if no further event comes. */
  #endWindowInTime(): void {
    this.#timer ??= this.#clock.timer(this.#endsAt - this.#clock.monotonic(), () => this.endWindow())
  }

  endWindow(): void {
    const repeats = this.#repeats
    const budgets = this.#budgets
    this.#timer?.cancel()
    this.#timer = null
    this.#repeats = new Map()
    this.#budgets = new Map()
    this.#failedLogins = 0
    this.#endsAt = Number.NEGATIVE_INFINITY
    for (const { facts, counted } of repeats.values()) this.#tell(facts, counted)
    for (const { who, beyond } of budgets.values())
      this.#tell({ ...who, detail: 'further events of this minute, beyond the budget' }, beyond)
  }

  #tell(facts: AuditFacts, { count, firstAt, lastAt }: Counted): void {
    if (count === 0) return
    this.#summarize({
      ...facts,
      count,
      time: new Date(lastAt).toISOString(),
      since: new Date(firstAt).toISOString(),
    })
  }
}

function noneCounted(): Counted {
  return { count: 0, firstAt: 0, lastAt: 0 }
}
