import { Histogram } from '../../shared/base/histogram.ts'
import type { JobCounters } from './job-counters.ts'
import { newJobCounters } from './job-counters.ts'

/** From a job that an idle worker gets at once, to a backlog of a day. */
const BOUNDS_MS = [
  5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000,
  21_600_000, 86_400_000,
]

/**
 * How long the jobs of one queue have waited for a worker, and how long their attempts have run, in milliseconds.
 */
export class JobTimes {
  readonly waits = new Histogram(BOUNDS_MS)
  readonly runs = new Histogram(BOUNDS_MS)
  /** What has happened to the jobs that the queue has handed out here. */
  readonly directOutcomes: JobCounters = newJobCounters()

  /** `since` 0: it is not known, and nothing is counted. A sender's clock may be ahead. */
  countWait(since: number, now: number): void {
    if (since > 0) this.waits.observe(Math.max(0, now - since))
  }

  countRun(since: number, now: number): void {
    if (since > 0) this.runs.observe(Math.max(0, now - since))
  }
}

/** The times that one node has counted. */
export class TimesByQueue {
  readonly #times = new Map<string, JobTimes>()

  of(queue: string): JobTimes {
    if (!this.#times.has(queue)) this.#times.set(queue, new JobTimes())
    return this.#times.get(queue)!
  }

  /** Forgets all other queues, and returns the times of these. */
  keep(isLed: (queue: string) => boolean): ReadonlyMap<string, JobTimes> {
    for (const queue of this.#times.keys()) if (!isLed(queue)) this.#times.delete(queue)
    return this.#times
  }
}
