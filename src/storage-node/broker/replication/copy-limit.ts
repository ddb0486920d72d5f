import type { Clock, Timer } from '../../../shared/io/clock.ts'

/** Unused allowance is saved for this long: a replica that has nearly caught up is not held up by what the others copied before. */
const SAVED_MS = 1_000
/** Longest time of a timer. One large batch may take up the allowance of days, which is too long for a timer. */
const WAIT_MS_MAX = 60_000

/**
 * Limits how many bytes moves copy per second: all that this node gives, or all that it takes. A copy begins when earlier ones are within the limit,
 * whatever its size, and the next ones wait for it.
 */
export class CopyLimit {
  readonly #clock: Clock
  /** Null: there is no limit. */
  #bytesPerSecond: number | null = null
  /** Time when everything that was copied so far is within the limit, in milliseconds of the monotonic clock. */
  #usedUntil = Number.NEGATIVE_INFINITY
  readonly #waiting = new Set<() => void>()
  #timer: Timer | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Sets the limit. Bytes that were copied under another one do not count any more. */
  set(bytesPerSecond: number | null): void {
    if (bytesPerSecond === this.#bytesPerSecond) return
    this.#bytesPerSecond = bytesPerSecond
    this.#usedUntil = Number.NEGATIVE_INFINITY
    this.#wake()
  }

  get isSet(): boolean {
    return this.#bytesPerSecond !== null
  }

  get isReached(): boolean {
    return this.#usedUntil > this.#clock.monotonic()
  }

  count(bytes: number): void {
    if (this.#bytesPerSecond === null) return
    const from = Math.max(this.#usedUntil, this.#clock.monotonic() - SAVED_MS)
    this.#usedUntil = from + (bytes / this.#bytesPerSecond) * 1_000
  }

  /**
   * Counts a copy before it is read, so that copies which begin meanwhile do not use the same allowance.
   * Call the returned function with its real size.
   */
  reserve(bytes: number): (copied: number) => void {
    const rate = this.#bytesPerSecond
    this.count(bytes)
    return copied => {
      if (rate === null || rate !== this.#bytesPerSecond) return
      this.#usedUntil += ((copied - bytes) / rate) * 1_000
      this.stop()
      if (this.#waiting.size > 0) this.#wakeWhenFree()
    }
  }

  /** Calls back once when the limit may be free again. A callback that is added twice is called once. */
  awaitFree(wake: () => void): void {
    this.#waiting.add(wake)
    this.#wakeWhenFree()
  }

  #wakeWhenFree(): void {
    const waitMs = Math.min(this.#usedUntil - this.#clock.monotonic(), WAIT_MS_MAX)
    this.#timer ??= this.#clock.timer(Math.max(waitMs, 0), () => this.#wake())
  }

  awaitNoMore(wake: () => void): void {
    this.#waiting.delete(wake)
  }

  #wake(): void {
    this.stop()
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const wake of waiting) wake()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
  }
}
