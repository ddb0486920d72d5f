import { type Clock, timeoutOf } from '../../shared/io/clock.ts'
import type { BrokerEvents } from './events.ts'

/** A disk hangs when one write takes this long. */
export const HANGS_MS = 10_000
/** A write must outlast more looks than this. With fewer, this process may have stood still, and not the disk. */
const LOOKS = 5

export type DiskWatchParts = {
  readonly clock: Pick<Clock, 'monotonic' | 'timeoutFactor'>
  readonly events: Pick<BrokerEvents, 'diskHangs'>
  /** Returns a number that identifies the write of records that is under way; null: there is none. */
  readonly recordsWrite?: () => number | null
}

/** Notices a disk that neither fails nor goes on. */
export class DiskWatch {
  readonly #parts: DiskWatchParts
  #write: number | null = null
  #since = 0
  #looks = 0
  /** The result of the last look. */
  hangs = false

  constructor(parts: DiskWatchParts) {
    this.#parts = parts
  }

  /** Returns whether the disk hangs. Needs to be called every few seconds at least. */
  check(): boolean {
    const { clock, events, recordsWrite } = this.#parts
    const now = clock.monotonic()
    const write = recordsWrite?.() ?? null
    if (write === null || write !== this.#write) {
      this.#since = now
      this.#looks = 0
    }
    this.#write = write
    this.#looks += 1

    const hangs = write !== null && now - this.#since >= timeoutOf(clock, HANGS_MS) && this.#looks > LOOKS
    if (hangs !== this.hangs) events.diskHangs({ hangs })
    this.hangs = hangs
    return hangs
  }
}
