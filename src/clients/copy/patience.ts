import { FatalError } from 'dmq-wire/base/errors'
import { type Clock, sleep } from '../../shared/io/clock.ts'

export const PAUSE_MS = 100

/** `timeoutMs`: how long something that fails is tried again. */
export type Timing = { readonly clock: Clock; readonly timeoutMs: number }

/** Retries until a timeout. It counts from the first failure, so a request that hangs does not use up the time of the next. */
export class Patience {
  readonly #timing: Timing
  #failingSince: number | null = null

  constructor(timing: Timing) {
    this.#timing = timing
  }

  /** Waits before the next try. Throws {@link GaveUp} when the time is over. */
  async wait(failure: Later): Promise<void> {
    const { clock, timeoutMs } = this.#timing
    this.#failingSince ??= clock.monotonic() - failure.lastedMs
    if (clock.monotonic() - this.#failingSince >= timeoutMs)
      throw new GaveUp(`${failure.message} (tried for ${timeoutMs} ms)`, { cause: failure })
    await sleep(clock, PAUSE_MS)
  }

  /** Repeats work that fails for a reason that may pass. */
  async retry<T>(work: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof Later)) throw error
        await this.wait(error)
      }
  }
}

/** A node is away, or a leader has changed. */
export class Later extends Error {
  /** For how long the work has been tried already. */
  readonly lastedMs: number

  constructor(message: string, lastedMs = 0) {
    super(message)
    this.lastedMs = lastedMs
  }
}

/** Another run has taken over the backup. What this one knows of it is out of date, so not even a copy that follows goes on. */
export class LockLost extends FatalError {}

/** That has lasted too long. Its cause is the last {@link Later}. */
export class GaveUp extends FatalError {}
