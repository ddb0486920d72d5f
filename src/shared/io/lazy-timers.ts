import type { Clock, Timer } from './clock.ts'

/** A wait gets a timer of its own after this time at the latest. */
const YOUNG_MS = 250

/** Timers that are nearly always cancelled soon, such as the timeouts of writes. Young ones share one timer of the clock. */
export class LazyTimers implements Pick<Clock, 'timer'> {
  readonly #clock: Pick<Clock, 'monotonic' | 'timer'>
  /** No Set: the tables that one has outgrown keep their entries until a full collection, and so whole requests. */
  #young: Wait[] = []

  constructor(clock: Pick<Clock, 'monotonic' | 'timer'>) {
    this.#clock = clock
  }

  timer(delayMs: number, callback: () => unknown): Timer {
    if (delayMs <= YOUNG_MS) return this.#clock.timer(delayMs, callback)
    if (this.#young.length === 0) this.#clock.timer(YOUNG_MS, () => this.#setOwnTimers())
    const wait = new Wait(this.#clock.monotonic() + delayMs, callback)
    this.#young.push(wait)
    return wait
  }

  #setOwnTimers(): void {
    const now = this.#clock.monotonic()
    for (const wait of this.#young)
      if (wait.callback !== null) wait.own = this.#clock.timer(Math.max(0, wait.dueAt - now), wait.callback)
    this.#young = []
  }
}

class Wait implements Timer {
  readonly dueAt: number
  /** Null: it is cancelled. */
  callback: (() => unknown) | null
  own: Timer | null = null

  constructor(dueAt: number, callback: () => unknown) {
    this.dueAt = dueAt
    this.callback = callback
  }

  cancel(): void {
    this.callback = null
    this.own?.cancel()
  }
}
