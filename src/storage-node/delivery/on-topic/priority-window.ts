import type { StatusTable } from '../../queues/table/status-table.ts'

/** Begins are counted in two periods of this length. */
const PERIOD_MS = 50
/** So long a worker counts as having the free slots that it has had. */
const DEMAND_MS = 1_000
export const QUIET_MS = 2 * PERIOD_MS
/** With more begins in a moment, the jobs in the queue are gone before they could be taken back. */
const RECALLS_BELOW = 16

/**
 * A queue hands out its records in their order. So jobs with a priority wait in the schedule, and only about as many are in the
 * queue as its workers take in a moment, or have free slots for. While few jobs begin, those in the queue are taken back if a more urgent one comes.
 */
export class PriorityWindow {
  /** Jobs in partitions without a leader. They must not keep the others out. */
  stuck = 0
  #period = 0
  #begins = 0
  #beginsBefore = 0
  #demand = { jobs: 0, until: 0 }

  /** Notes that a worker would have taken more jobs than it has got. However far away it is, its next request finds so many. */
  want(jobs: number, now: number): void {
    if (jobs > 0 && jobs >= this.demand(now)) this.#demand = { jobs, until: now + DEMAND_MS }
  }

  demand(now: number): number {
    return now < this.#demand.until ? this.#demand.jobs : 0
  }

  /** `now`: monotonic milliseconds. Returns the begins of the last moment. */
  count(begins: number, now: number): number {
    const period = Math.floor(now / PERIOD_MS)
    if (period !== this.#period) {
      this.#beginsBefore = period === this.#period + 1 ? this.#begins : 0
      this.#begins = 0
      this.#period = period
    }
    this.#begins += begins
    return this.#begins + this.#beginsBefore
  }

  /** Returns how many more jobs with a priority may go to the queue. Those without one go first. */
  capacity(table: StatusTable, now: number): number {
    // They would be taken back at once, and sent again, for as long as this lasts.
    if (this.#hasWithoutPriority(table) && this.mayRecall(now)) return 0
    const ahead = table.count('ready') + table.count('waiting') + table.count('offered') - this.stuck
    const byRate = Math.max(1, this.count(0, now)) - Math.max(0, ahead)
    return Math.max(
      0,
      Math.min(table.count('prioritized'), Math.max(byRate, this.demand(now) - table.count('offered'))),
    )
  }

  /** Where slots are free, all jobs in the queue begin together. */
  mayRecall(now: number): boolean {
    return this.count(0, now) < RECALLS_BELOW && this.demand(now) === 0
  }

  /** True if a job in the queue would run before a more urgent one. */
  isOvertaken(table: StatusTable): boolean {
    const offered = table.count('offered')
    if (offered === 0) return false
    if (this.#hasWithoutPriority(table)) return true
    const best = table.first('prioritized')
    return best !== undefined && best.sortKey < table.slice('offered', offered - 1, offered)[0]!.sortKey
  }

  #hasWithoutPriority(table: StatusTable): boolean {
    return table.count('ready') + table.count('waiting') > this.stuck
  }
}
