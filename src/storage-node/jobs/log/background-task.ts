import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { NotLeaderOrNotReady } from './not-ready.ts'

const RETRY_MS = 200
/** Timers do not follow when the date is set. So work that is due at a date looks at the clock this often. */
export const LOOK_MS = 1_000

/** It may resolve with the milliseconds until it is due again. */
export type TaskWork = () => Promise<number> | Promise<void>

/** Work that runs when it is asked to, and when it has said so itself, but never twice at a time. */
export class BackgroundTask {
  readonly #clock: Clock
  readonly #work: TaskWork
  readonly #onTimer: (() => void) | undefined
  #running: Promise<void> | null = null
  #queued: Promise<void> | null = null
  #timer: { readonly at: number; readonly timer: Timer } | null = null
  #isStopped = false

  /** `onTimer` may set the next timer before the work has ended: a clock that a test moves waits only for work that its timers begin. */
  constructor(clock: Clock, work: TaskWork, onTimer?: () => void) {
    this.#onTimer = onTimer
    this.#clock = clock
    this.#work = work
  }

  /** Resolves when the work has run once more from its beginning. */
  run(): Promise<void> {
    if (this.#running === null) {
      this.#running = this.#runOnce()
      return this.#running
    }
    this.#queued ??= this.#running.then(() => {
      this.#queued = null
      return this.run()
    })
    return this.#queued
  }

  async #runOnce(): Promise<void> {
    // So that it begins after its caller's turn, and `run` has noted it.
    await undefined
    const nextMs = this.#isStopped
      ? Number.POSITIVE_INFINITY
      : await this.#work().catch(error =>
          error instanceof NotLeaderOrNotReady ? RETRY_MS : Promise.reject(error),
        )
    this.#running = null
    if (typeof nextMs === 'number') this.runWithin(nextMs)
  }

  runWithin(ms: number): void {
    const at = this.#clock.monotonic() + ms
    if (this.#isStopped || at >= (this.#timer?.at ?? Number.POSITIVE_INFINITY)) return
    this.#timer?.timer.cancel()
    // A clock that a test moves waits for the work.
    const timer = this.#clock.timer(ms, () => {
      this.#timer = null
      this.#onTimer?.()
      return this.run()
    })
    this.#timer = { at, timer }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.timer.cancel()
  }
}
