import { type Clock, sleep } from '../../shared/io/clock.ts'
import { isFull, isShortage } from '../../shared/io/descriptors.ts'

const AGAIN_MS = 1_000

export type PatienceParts = {
  readonly clock: Pick<Clock, 'timer'>
  /** Called when work begins to wait, with the error of the system. */
  readonly waits: (error: unknown) => void
}

/** True if the disk has no space for now, or the process too few file descriptors. The disk is as good as before. */
export function isPassing(error: unknown): boolean {
  return isFull(error) || isShortage(error)
}

/** Lets work wait while the disk is full. Clients and other nodes then see a disk that stands still, and the node goes on when there is space. */
export class Patience {
  readonly #parts: PatienceParts
  #hasEnded = false
  /** The errors for which work waits now. */
  readonly #waiting = new Set<unknown>()

  constructor(parts: PatienceParts) {
    this.#parts = parts
  }

  /** The error for which work has waited longest; null: none waits. */
  get error(): unknown {
    return this.#waiting.values().next().value ?? null
  }

  /** Runs `work`, and tries again while there is no space. Each attempt must write everything again: a failed one may have lost data. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    let first: unknown = null
    try {
      for (;;) {
        try {
          return await work()
        } catch (error) {
          if (this.#hasEnded || !isPassing(error)) throw error
          if (first === null) this.#parts.waits(error)
          first ??= error
          this.#waiting.add(first)
        }
        await sleep(this.#parts.clock, AGAIN_MS)
      }
    } finally {
      this.#waiting.delete(first)
    }
  }

  /** From now on work fails if there is no space for it. */
  end(): void {
    this.#hasEnded = true
  }
}
