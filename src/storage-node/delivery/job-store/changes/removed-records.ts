import type { Clock } from '../../../../shared/io/clock.ts'
import { RETRY_TIMEOUT_MS } from '../../../broker/peer-client.ts'
import type { JobTest, Searched } from '../job-filter.ts'

type Removal = { readonly ends: readonly number[]; readonly test: JobTest | null; readonly until: number }

/**
 * The records that the last purges have removed. A worker may have locked one a moment before, and its status would bring the job back.
 * They are kept only while such a request can be on its way, since a reset of the group's offsets may run them again.
 */
export class RemovedRecords {
  readonly #clock: Clock
  #all: Removal[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(ends: readonly number[], test: JobTest | null): void {
    this.#all = [...this.#recent(), { ends, test, until: this.#clock.monotonic() + RETRY_TIMEOUT_MS }]
  }

  has(partition: number, offset: number, searched: () => Searched): boolean {
    return this.#recent().some(
      ({ ends, test }) => offset < (ends[partition] ?? 0) && (test?.(searched()) ?? true),
    )
  }

  #recent(): Removal[] {
    return this.#all.filter(({ until }) => until > this.#clock.monotonic())
  }
}
