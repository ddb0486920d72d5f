import type { Clock, Timer } from '../../../shared/io/clock.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { BrokerLimits } from '../limits.ts'

/** 4 MB/s: the disk has other work to do, and 1 TB is still read in three days. */
const BYTES_AT_ONCE = 1_000_000
const PAUSE_MS = 250

export type ScrubberParts = {
  readonly clock: Clock
  /** Epoch milliseconds, by the clock of the records. */
  readonly now: () => number
  readonly limits: Pick<BrokerLimits, 'scrubFirstMs' | 'scrubEveryMs'>
  readonly hosted: () => Iterable<HostedPartition>
}

/**
 * Reads all segments again and again, slowly. So damage is noticed while other replicas still have the records, and not when the last one is asked
 * for them.
 */
export class Scrubber {
  readonly #parts: ScrubberParts
  #timer: Timer
  #bytes = 0
  #isStopped = false

  constructor(parts: ScrubberParts) {
    this.#parts = parts
    this.#timer = this.#roundIn(parts.limits.scrubFirstMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  #roundIn(ms: number): Timer {
    return this.#parts.clock.timer(ms, () => {
      void this.runDueWork(this.#parts.now() - this.#parts.limits.scrubEveryMs).then(() => {
        if (!this.#isStopped) this.#timer = this.#roundIn(this.#parts.limits.scrubFirstMs)
      })
    })
  }

  /** Reads the segments that were not checked since this time; left out: all. The checkpoint has these times, so a start loses no progress. */
  async runDueWork(since = Number.POSITIVE_INFINITY): Promise<void> {
    for (const hosted of [...this.#parts.hosted()])
      if (hosted.hasLog && !this.#isStopped) await hosted.log.damage.scrub(this.#pause, since)
  }

  readonly #pause = async (bytes: number): Promise<void> => {
    this.#bytes += bytes
    if (this.#bytes < BYTES_AT_ONCE && !this.#isStopped) return
    this.#bytes = 0
    await new Promise<void>(resolve => {
      // This never resolves after a stop: the scrub ends here.
      if (!this.#isStopped) this.#timer = this.#parts.clock.timer(PAUSE_MS, resolve)
    })
  }
}
