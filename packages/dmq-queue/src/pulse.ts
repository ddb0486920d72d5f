import { clearInterval, setInterval } from 'node:timers'

/** A node that stays silent for so many periods, and so through two pings, is gone. */
export const QUIET_PERIODS = 3

type GiveUp = (error: Error) => void

/**
 * Pings one node while plain requests wait there, as a stream does for its calls. A request alone cannot tell a node that has nothing
 * to say yet from one that is gone.
 */
export class Pulse {
  readonly #ping: () => Promise<boolean>
  readonly #silenceMs: number
  readonly #waiting = new Set<GiveUp>()
  #timer: NodeJS.Timeout | undefined
  #wasHeard = false
  #quiet = 0

  /** `ping` resolves with whether anything came back. */
  constructor(ping: () => Promise<boolean>, silenceMs: number) {
    this.#ping = ping
    this.#silenceMs = silenceMs
  }

  /** Calls `giveUp` if the node falls silent. Returns a function that ends the watch. */
  watch(giveUp: GiveUp): () => void {
    // The time in which nobody has asked is not held against the node.
    if (this.#waiting.size === 0) this.heard()
    this.#waiting.add(giveUp)
    this.#timer ??= setInterval(() => this.#look(), this.#silenceMs / QUIET_PERIODS).unref()
    return () => void this.#waiting.delete(giveUp)
  }

  heard(): void {
    this.#wasHeard = true
  }

  /** It counts periods and not time, so a pause of this process is not held against the node either. */
  #look(): void {
    this.#quiet = this.#wasHeard ? 0 : this.#quiet + 1
    this.#wasHeard = false
    if (this.#waiting.size === 0) {
      clearInterval(this.#timer)
      this.#timer = undefined
    } else if (this.#quiet >= QUIET_PERIODS)
      for (const giveUp of this.#waiting) giveUp(new Error(`silent for ${this.#silenceMs} ms`))
    else if (this.#quiet > 0) void this.#ping().then(isThere => isThere && this.heard())
  }
}
