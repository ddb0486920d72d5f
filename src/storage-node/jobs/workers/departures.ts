import { WAIT_MS_MAX } from 'dmq-wire/rest/job-schemas'
import type { Clock } from '../../../shared/io/clock.ts'

/** Longer than any receive lasts. */
const REMEMBERED_MS = 2 * WAIT_MS_MAX
const REMEMBERED_MAX = 100_000

/**
 * The workers that have left lately. A proxy may keep the waiting request of a worker open after the worker has hung up, and jobs
 * that this request took would wait for their locks to expire. A request that begins later is of a new worker with that name.
 */
export class Departures {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The times at which they left, the earliest first. */
  readonly #times = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  add(group: string, worker: string): void {
    const now = this.#clock.monotonic()
    this.#times.delete(nameOf(group, worker))
    for (const [name, time] of this.#times) {
      if (now - time < REMEMBERED_MS && this.#times.size < REMEMBERED_MAX) break
      this.#times.delete(name)
    }
    this.#times.set(nameOf(group, worker), now)
  }

  /** `time`: monotonic milliseconds. */
  hasLeftSince(group: string, worker: string, time: number): boolean {
    return this.#times.size > 0 && (this.#times.get(nameOf(group, worker)) ?? Number.NEGATIVE_INFINITY) > time
  }
}

function nameOf(group: string, worker: string): string {
  return `${group.length} ${group}${worker}`
}
