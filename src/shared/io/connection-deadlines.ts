import { timeoutOf } from './clock.ts'
import type { Closing } from './closing.ts'
import type { ServerClock } from './request-client.ts'

/**
 * If no more bytes of a partly received request arrive for this long, the connection is closed and the memory
 * of the request is freed.
 */
const STALLED_MS = 30_000
const IDLE_MS = 10 * 60_000
/** A client must authenticate within this time. */
const UNAUTHENTICATED_MS = 30_000
/**
 * While other connections wait for memory, a connection may occupy memory for this long with a partly
 * received request, or with a response that the client does not read.
 */
const BLOCKING_MS = 20_000

/** Describes the state of a connection that decides which deadlines apply. */
export type Activity = {
  /** This is true while the node waits for the rest of a request. */
  readonly awaitsBytes: boolean
  /** This is true while the client waits for a response. */
  readonly awaitsAnswer: boolean
  readonly isPaused: boolean
  /**
   * Since this time the connection has occupied memory that others wait for. It is Infinity if the connection
   * blocks nobody.
   */
  readonly blocksSince: number
}

/**
 * Decides when a connection has timed out: because the client stalls in a request or a response, does not
 * authenticate, or is idle.
 */
export class ConnectionDeadlines {
  readonly #clock: Pick<ServerClock, 'monotonic' | 'timeoutFactor'>
  /** This is the last time at which bytes were received or a response was sent. */
  #lastActivityAt: number
  /**
   * The authentication timeout counts from this time. It moves forward by the time that the unauthenticated
   * client spends waiting for responses, and is Infinity once the client has authenticated.
   */
  #unauthenticatedSince = Number.POSITIVE_INFINITY

  constructor(clock: Pick<ServerClock, 'monotonic' | 'timeoutFactor'>) {
    this.#clock = clock
    this.#lastActivityAt = clock.monotonic()
  }

  get isUnauthenticated(): boolean {
    return this.#unauthenticatedSince !== Number.POSITIVE_INFINITY
  }

  noteActivity(): void {
    this.#lastActivityAt = this.#clock.monotonic()
  }

  /** Starts the authentication timeout, unless it is already running. */
  awaitLogin(): void {
    this.#unauthenticatedSince = Math.min(this.#unauthenticatedSince, this.#clock.monotonic())
  }

  /** Extends the authentication timeout by the time that the client has waited for this node. */
  extendLogin(ms: number): void {
    this.#unauthenticatedSince += ms
  }

  admit(): void {
    this.#unauthenticatedSince = Number.POSITIVE_INFINITY
  }

  /** Returns the reason to close the connection if a deadline has passed, or null if none has. */
  overdue(now: number, { awaitsBytes, awaitsAnswer, isPaused, blocksSince }: Activity): Closing | null {
    const idleMs = now - this.#lastActivityAt
    if (awaitsBytes && idleMs > timeoutOf(this.#clock, STALLED_MS))
      return {
        reason: 'stalled',
        text: `half a request came, and nothing more for ${STALLED_MS / 1_000} s. Look at the client, and at the network`,
      }
    if (now - blocksSince > timeoutOf(this.#clock, BLOCKING_MS))
      return {
        reason: 'stalled',
        text: `for ${BLOCKING_MS / 1_000} s it kept memory that others wait for, with half a request or an answer that it did not take. Look at the client`,
      }
    // The remaining timeouts do not apply while the client waits for the node, which may be starting or
    // working through many logins.
    if (awaitsAnswer) return null
    if (now - this.#unauthenticatedSince > timeoutOf(this.#clock, UNAUTHENTICATED_MS))
      return { reason: 'login', text: `it has not logged in within ${UNAUTHENTICATED_MS / 1_000} s` }
    if (!isPaused && idleMs > IDLE_MS)
      return {
        reason: 'idle',
        text: `it was idle for ${IDLE_MS / 60_000} minutes. Clients connect again when they need to`,
      }
    return null
  }
}
