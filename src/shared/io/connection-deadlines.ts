import { timeoutOf } from './clock.ts'
import type { Closing } from './closing.ts'
import type { ServerClock } from './request-client.ts'

/** Time after which a half-read request loses its connection and its memory, if nothing more of it comes. */
const STALLED_MS = 30_000
const IDLE_MS = 10 * 60_000
/** Time that a client has to log in. */
const STRANGER_MS = 30_000
/** Time that a connection may keep memory while others wait for it: for half a request, or for an answer that is not taken. */
const HELD_MS = 20_000

/** What a connection is doing, as far as its deadlines depend on it. */
export type Activity = {
  /** True if the node waits for the rest of a request. */
  readonly awaitsBytes: boolean
  /** True if the client waits for an answer. */
  readonly awaitsAnswer: boolean
  readonly isPaused: boolean
  /** Time since which it has kept memory that others wait for; infinity: it has not. */
  readonly blocksSince: number
}

/** Tells when a client has kept the node waiting for too long: with half a request, with its login, or with nothing at all. */
export class ConnectionDeadlines {
  readonly #clock: Pick<ServerClock, 'monotonic' | 'timeoutFactor'>
  /** Time at which bytes came last, or an answer left. */
  #activeAt: number
  /** Moves on by the time that the stranger waits for answers. Infinity: the client is no stranger. */
  #strangerSince = Number.POSITIVE_INFINITY

  constructor(clock: Pick<ServerClock, 'monotonic' | 'timeoutFactor'>) {
    this.#clock = clock
    this.#activeAt = clock.monotonic()
  }

  get isStranger(): boolean {
    return this.#strangerSince !== Number.POSITIVE_INFINITY
  }

  noteActivity(): void {
    this.#activeAt = this.#clock.monotonic()
  }

  /** Starts the time for a login, unless it runs already. */
  awaitLogin(): void {
    this.#strangerSince = Math.min(this.#strangerSince, this.#clock.monotonic())
  }

  /** Gives a stranger more time: it has waited so long for the node. */
  extendLogin(ms: number): void {
    this.#strangerSince += ms
  }

  admit(): void {
    this.#strangerSince = Number.POSITIVE_INFINITY
  }

  /** Returns why the client has kept this node waiting for too long; null: it has not. */
  overdue(now: number, { awaitsBytes, awaitsAnswer, isPaused, blocksSince }: Activity): Closing | null {
    const silentMs = now - this.#activeAt
    if (awaitsBytes && silentMs > timeoutOf(this.#clock, STALLED_MS))
      return {
        reason: 'stalled',
        text: `half a request came, and nothing more for ${STALLED_MS / 1_000} s. Look at the client, and at the network`,
      }
    if (now - blocksSince > timeoutOf(this.#clock, HELD_MS))
      return {
        reason: 'stalled',
        text: `for ${HELD_MS / 1_000} s it kept memory that others wait for, with half a request or an answer that it did not take. Look at the client`,
      }
    // It is the client that waits: for a node that is starting, or for its turn among many logins.
    if (awaitsAnswer) return null
    if (now - this.#strangerSince > timeoutOf(this.#clock, STRANGER_MS))
      return { reason: 'login', text: `it has not logged in within ${STRANGER_MS / 1_000} s` }
    if (!isPaused && silentMs > IDLE_MS)
      return {
        reason: 'idle',
        text: `it was idle for ${IDLE_MS / 60_000} minutes. Clients connect again when they need to`,
      }
    return null
  }
}
