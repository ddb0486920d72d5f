import type { Clock } from '../../../shared/io/clock.ts'
import type { FollowUp } from '../../../shared/protocol/peers/tracked-fields.ts'

const KEPT = { ends: 1_000, ms: 10_000 }

/**
 * The attempts that have just ended. The node of a worker tells the topic only after the status has changed, and a purge that came in
 * between would count their records as running jobs. A status cannot tell these: it may be gone, or have a new record.
 */
export class LastEnds {
  readonly #clock: Clock
  #all: { readonly at: number; readonly end: FollowUp }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(followUps: readonly FollowUp[]): void {
    const at = this.#clock.monotonic()
    for (const end of followUps) if (end.type !== 'remove') this.#all.push({ at, end })
    if (this.#all.length > 2 * KEPT.ends) this.#all = this.#all.slice(-KEPT.ends)
  }

  /** Forgets the old ones. */
  recent(): FollowUp[] {
    const since = this.#clock.monotonic() - KEPT.ms
    this.#all = this.#all.filter(({ at }) => at > since)
    return this.#all.map(({ end }) => end)
  }
}
