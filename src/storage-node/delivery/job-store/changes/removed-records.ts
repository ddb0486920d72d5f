import type { Clock } from '../../../../shared/io/clock.ts'
import { RETRY_TIMEOUT_MS } from '../../../broker/peer-client.ts'
import type { Position } from '../../../queues/tracked/attempt.ts'
import type { JobTest, Searched } from '../job-filter.ts'

type Removal = { readonly ends: readonly number[]; readonly test: JobTest | null; readonly until: number }

/**
 * The records of the jobs that were just removed. A worker may lock one before its partition hears of that, and a new status would
 * bring the job back.
 * They are kept only while such a request can be on its way, since a reset of the group's offsets may run them again.
 */
export class RemovedRecords {
  readonly #clock: Clock
  #all: Removal[] = []
  /** Until when each single record is kept, by its partition and offset. The oldest comes first. */
  readonly #single = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(ends: readonly number[], test: JobTest | null): void {
    this.#all = [...this.#recent(), { ends, test, until: this.#clock.monotonic() + RETRY_TIMEOUT_MS }]
  }

  addOne({ partition, offset }: Position): void {
    const name = `${partition}-${offset}`
    this.#single.delete(name)
    this.#single.set(name, this.#clock.monotonic() + RETRY_TIMEOUT_MS)
  }

  dropOld(): void {
    for (const [name, until] of this.#single) {
      if (until > this.#clock.monotonic()) return
      this.#single.delete(name)
    }
  }

  has(partition: number, offset: number, searched: () => Searched): boolean {
    if (this.#single.size > 0 && (this.#single.get(`${partition}-${offset}`) ?? 0) > this.#clock.monotonic())
      return true
    return this.#recent().some(
      ({ ends, test }) => offset < (ends[partition] ?? 0) && (test?.(searched()) ?? true),
    )
  }

  #recent(): Removal[] {
    return this.#all.filter(({ until }) => until > this.#clock.monotonic())
  }
}
