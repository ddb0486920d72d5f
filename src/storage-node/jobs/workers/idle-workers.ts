import { BoundedMap } from 'dmq-wire/base/bounded-map'

/** A worker asks again when its wait is over. This is how long it may take for that. */
const PAUSE_MS = 5_000
export const WORKERS_MAX = 1_000

/** The workers that wait for the jobs of one partition. Only operators ask for them, so they are in memory alone. Times are monotonic. */
export class IdleWorkers {
  /** By name: when its wait ends. */
  readonly #waitEnds = new BoundedMap<string, number>(WORKERS_MAX)

  /** Several requests may have one name. */
  waits(worker: string, until: number): void {
    this.#waitEnds.setNewest(worker, Math.max(until, this.#waitEnds.get(worker) ?? 0))
  }

  left(worker: string): void {
    this.#waitEnds.delete(worker)
  }

  namesAt(now: number): string[] {
    for (const [worker, end] of this.#waitEnds) if (now > end + PAUSE_MS) this.#waitEnds.delete(worker)
    return [...this.#waitEnds.keys()]
  }
}
