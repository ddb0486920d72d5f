import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { MirrorIdentity, MirrorStore } from './store.ts'

const EVERY_MS = 3_600_000
/** Maximum of rows that one transaction deletes, so that new changes do not wait for long. */
const ROWS_MAX = 1_000

/** Deletes rows of the history that are too old: when this node becomes the controller, and every hour. */
export class Pruning {
  readonly #clock: Clock
  /** Age at which rows are deleted. Null: everything is kept. */
  readonly #keptMs: number | null
  #dueAt: number

  constructor(keptMs: number | null, clock: Clock) {
    this.#keptMs = keptMs
    this.#clock = clock
    this.#dueAt = clock.monotonic()
  }

  get isDue(): boolean {
    return this.#keptMs !== null && this.#clock.monotonic() >= this.#dueAt
  }

  /** Calls back when pruning is due. Returns null if it never is. */
  whenDue(callback: () => void): Timer | null {
    if (this.#keptMs === null) return null
    return this.#clock.timer(Math.max(0, this.#dueAt - this.#clock.monotonic()), callback)
  }

  /** Deletes some of the old rows, if pruning is due. It stays due while there are more. */
  async step(store: MirrorStore, identity: MirrorIdentity): Promise<void> {
    if (this.#keptMs === null || !this.isDue) return
    const before = this.#clock.epoch() - this.#keptMs
    const deleted = await store.prune(identity, { before, rowsMax: ROWS_MAX })
    if (deleted < ROWS_MAX) this.#dueAt = this.#clock.monotonic() + EVERY_MS
  }
}
