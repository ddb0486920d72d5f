import type { Leadership } from '../../metadata-node/consensus/consensus.ts'
import type { Clock } from '../../shared/io/clock.ts'

/** Remembers the changes of leadership that this node has seen. */
export class LeadershipWatch {
  readonly #clock: Clock
  #term = 0
  #readySince: number | null = null
  /** Number of controllers that this node has followed or been. Each term counts once. */
  changes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  changed({ term, leader, ready }: Leadership): void {
    if (leader !== null && term > this.#term) {
      this.#term = term
      this.changes += 1
    }
    if (!ready) this.#readySince = null
    else this.#readySince ??= this.#clock.monotonic()
  }

  /** Time for which this node has been the controller; 0: it is not. */
  get leadingMs(): number {
    return this.#readySince === null ? 0 : this.#clock.monotonic() - this.#readySince
  }
}
