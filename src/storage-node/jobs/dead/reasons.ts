import type { ReasonCounts } from '../../../shared/protocol/rest/letter-schemas.ts'
import { reasonGroupOf } from '../../../shared/protocol/rest/reason-groups.ts'

const REASONS_MAX = 1_000

/** Counts dead jobs by their reasons. */
export class ReasonTally {
  #count = 0
  readonly #byReason = new Map<string, ReasonCounts['reasons'][number]>()

  add(text: string, diedAt: number): void {
    this.#count += 1
    const reason = reasonGroupOf(text)
    const { count = 0, lastDiedAt = diedAt } = this.#byReason.get(reason) ?? {}
    if (count > 0 || this.#byReason.size < REASONS_MAX)
      this.#byReason.set(reason, { reason, count: count + 1, lastDiedAt: Math.max(lastDiedAt, diedAt) })
  }

  counts(next: string | null): ReasonCounts {
    return {
      count: this.#count,
      reasons: [...this.#byReason.values()].sort((a, b) => b.count - a.count),
      next,
    }
  }
}
