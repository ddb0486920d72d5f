import { FatalError, messageOf } from '../base/errors.ts'
import { sleep } from '../io/clock.ts'
import { nodeClock } from '../io/node-clock.ts'

export const PAUSE_MS = 100

/** Counts the time in which nothing has gone on. */
export class Patience {
  readonly #timeoutMs: number
  #since = nodeClock.monotonic()

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  moved(): void {
    this.#since = nodeClock.monotonic()
  }

  /** Waits before the next try. Throws {@link GaveUp} when the time is over. */
  async wait(why: string): Promise<void> {
    if (nodeClock.monotonic() - this.#since >= this.#timeoutMs)
      throw new GaveUp(`${why} (tried for ${this.#timeoutMs} ms)`)
    await sleep(nodeClock, PAUSE_MS)
  }

  /** Repeats work that fails for a reason that may pass. */
  async insist<T>(work: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof Later)) throw error
        await this.wait(messageOf(error))
      }
  }
}

/** A node is away, or a leader has changed. */
export class Later extends Error {}

/** That has lasted too long. Only a copy that follows goes on. */
export class GaveUp extends FatalError {}
