import type { Clock, Timer } from '../shared/io/clock.ts'
import { nodeClock } from '../shared/io/node-clock.ts'

type Waiting = { readonly at: number; readonly callback: () => unknown; timer: Timer }

/** A clock that goes on as usual, and leaps when a test says so. */
export class ExpiryClock implements Clock {
  /** Sum of all leaps, in milliseconds. `#datesAhead` counts only those since the last {@link reset}. */
  #ahead = 0
  #datesAhead = 0
  readonly #waiting = new Set<Waiting>()

  readonly monotonic = (): number => nodeClock.monotonic() + this.#ahead
  readonly epoch = (): number => nodeClock.epoch() + this.#datesAhead
  readonly afterPending = nodeClock.afterPending

  readonly timer = (delayMs: number, callback: () => unknown): Timer => {
    const waiting: Waiting = { at: this.monotonic() + delayMs, callback, timer: nodeClock.timer(0, () => {}) }
    this.#wait(waiting)
    return {
      cancel: () => {
        waiting.timer.cancel()
        this.#waiting.delete(waiting)
      },
    }
  }

  #wait(waiting: Waiting): void {
    waiting.timer.cancel()
    this.#waiting.add(waiting)
    waiting.timer = nodeClock.timer(waiting.at - this.monotonic(), () => void this.#fire(waiting))
  }

  #fire(waiting: Waiting): unknown {
    waiting.timer.cancel()
    return this.#waiting.delete(waiting) ? waiting.callback() : null
  }

  /** Sets the date back to the real one. The monotonic clock is not set back. */
  reset(): void {
    this.#datesAhead = 0
  }

  /** Makes time leap. Calls `leapt` first, then runs all timers that are due, in order. Resolves when they are done. */
  async advance(ms: number, leapt: () => void): Promise<void> {
    this.#ahead += ms
    this.#datesAhead += ms
    leapt()
    const now = this.monotonic()
    const due = [...this.#waiting].filter(({ at }) => at <= now).sort((a, b) => a.at - b.at)
    for (const waiting of due) await this.#fire(waiting)
    for (const waiting of this.#waiting) this.#wait(waiting)
  }
}
