import type { ServerClock } from './request-client.ts'

/** The longest that a request waits for a crowd of new connections. */
export const HOLD_MS_MAX = 250
/** Each millisecond without a hold earns this much of one. So an endless flood of connections gets a fifth of the time. */
const EARNED_PER_MS = 1 / 4

/**
 * Lets a crowd of new connections in before further requests are read.
 *
 * Node accepts one connection in each turn of its event loop, and a turn of a busy server takes milliseconds: the last of 2,000
 * clients would wait for seconds. While requests are held, turns are short. The hold ends with the first turn that accepts
 * nobody, so a single new client costs the others one empty turn.
 */
export class AcceptPriority {
  readonly #clock: Pick<ServerClock, 'monotonic' | 'afterPending'>
  /** Null: requests are read as they come. */
  #held: (() => void)[] | null = null
  #hasAccepted = false
  /** The time that holds may take, as of `#since`: the beginning of this hold, or the end of the last one. */
  #creditMs = HOLD_MS_MAX
  #since: number

  constructor(clock: Pick<ServerClock, 'monotonic' | 'afterPending'>) {
    this.#clock = clock
    this.#since = clock.monotonic()
  }

  get isHolding(): boolean {
    return this.#held !== null
  }

  /** To be called for each connection that a listener accepts. */
  noteAccepted(): void {
    this.#hasAccepted = true
    if (this.#held !== null) return
    const now = this.#clock.monotonic()
    this.#creditMs = Math.min(HOLD_MS_MAX, this.#creditMs + EARNED_PER_MS * (now - this.#since))
    this.#since = now
    if (this.#creditMs <= 0) return
    this.#held = []
    this.#clock.afterPending(() => this.#endTurn())
  }

  /** Calls back when the hold ends. Only while it {@link isHolding}. */
  whenReleased(resume: () => void): void {
    this.#held!.push(resume)
  }

  #endTurn(): void {
    const hasCredit = this.#clock.monotonic() - this.#since < this.#creditMs
    if (!this.#hasAccepted || !hasCredit) return this.#release()
    this.#hasAccepted = false
    this.#clock.afterPending(() => this.#endTurn())
  }

  #release(): void {
    const held = this.#held!
    const now = this.#clock.monotonic()
    // A turn that was long for other reasons leaves no debt.
    this.#creditMs = Math.max(0, this.#creditMs - (now - this.#since))
    this.#since = now
    this.#held = null
    for (const resume of held) resume()
  }
}
