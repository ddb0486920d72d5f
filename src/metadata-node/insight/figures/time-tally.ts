import type { TimeSums } from '../../../shared/protocol/rest/figure-schemas.ts'
import type { TopicReport } from './topic-tally.ts'

type ByQueue = ReadonlyMap<string, TimeSums>

export const NO_TIMES: TimeSums = { waits: 0, waitMs: 0, runs: 0, runMs: 0 }

/** Adds up how long jobs have waited and run. The counters of a storage node end when it stops leading a queue, and these go on. */
export class TimeTally {
  /** The last report of each storage node. */
  readonly #reported = new Map<number, ByQueue>()
  #totals: ByQueue = new Map()

  /** Returns the sums of each queue that a storage node still leads. */
  add(reports: readonly TopicReport[]): ByQueue {
    const totals = new Map<string, TimeSums>()
    for (const { brokerId, led } of reports) {
      const before: ByQueue = this.#reported.get(brokerId) ?? new Map()
      const now = led === null ? before : new Map(led.jobTimes?.map(({ queue, ...sums }) => [queue, sums]))
      this.#reported.set(brokerId, now)
      for (const [queue, sums] of now)
        totals.set(
          queue,
          grown(totals.get(queue) ?? this.#totals.get(queue) ?? NO_TIMES, sums, before.get(queue)),
        )
    }
    this.#totals = totals
    return totals
  }
}

function grown(total: TimeSums, now: TimeSums, before = NO_TIMES): TimeSums {
  const from = now.waits < before.waits || now.runs < before.runs ? NO_TIMES : before
  const sum = (name: keyof TimeSums): number => total[name] + now[name] - from[name]
  return {
    waits: sum('waits'),
    waitMs: sum('waitMs'),
    runs: sum('runs'),
    runMs: sum('runMs'),
  }
}
