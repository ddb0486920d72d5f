import type { Clock, Timer } from './clock.ts'
import { isShortage } from './descriptors.ts'
import type { Disk } from './disk.ts'

export type FreeSpaceEvents = {
  /** Free space is below the least; both in bytes. */
  lowDisk(free: number, least: number): void
  enoughDisk(): void
}

const LOOK_MS = 1_000
/**
 * A low disk has enough space again at `freeBytesMin` times this factor. The margin keeps the state from flipping with
 * every file.
 */
const MARGIN = 1.25

/**
 * Watches the free space on the disk, and warns before it runs out. A log that cannot be written ends the process, and after the warning the log
 * still has to take writes that were accepted before.
 */
export class FreeSpaceWatch {
  readonly #options: { readonly folder: string; readonly freeBytesMin: number }
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #events: FreeSpaceEvents
  #low = false
  /** Free space at the last look; null: there was none yet. */
  freeBytes: number | null = null
  #timer: Timer

  constructor(
    options: { readonly folder: string; readonly freeBytesMin: number },
    { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
    events: FreeSpaceEvents,
  ) {
    this.#options = options
    this.#disk = disk
    this.#clock = clock
    this.#events = events
    this.#timer = clock.timer(0, () => this.#look())
  }

  get isLow(): boolean {
    return this.#low
  }

  stop(): void {
    this.#timer.cancel()
  }

  #look(): void {
    const { folder, freeBytesMin } = this.#options
    const free = this.#freeBytes(folder)
    this.freeBytes = free
    const wasLow = this.#low
    this.#low = free < (wasLow ? freeBytesMin * MARGIN : freeBytesMin)
    if (this.#low && !wasLow) this.#events.lowDisk(free, freeBytesMin)
    if (!this.#low && wasLow) this.#events.enoughDisk()
    this.#timer = this.#clock.timer(LOOK_MS, () => this.#look())
  }

  /** Free space now; the last value if the system cannot tell it at the moment. */
  #freeBytes(folder: string): number {
    try {
      return this.#disk.freeBytes(folder)
    } catch (error) {
      if (!isShortage(error)) throw error
      return this.freeBytes ?? Number.POSITIVE_INFINITY
    }
  }
}
