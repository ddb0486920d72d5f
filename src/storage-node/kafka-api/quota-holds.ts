import type { Caller } from 'dmq-wire/security/caller'
import type { Clock } from '../../shared/io/clock.ts'

/** The requests of one user to one broker, of one API: what a connection is for Kafka's clients. */
export type Channel = { readonly caller: Caller; readonly brokerId: number; readonly apiKey: number }

/**
 * The throttle times that leaders have told for callers of REST. A leader enforces a quota by not reading a client's
 * connection. These callers have none, so the node that asks for them holds back their next requests.
 */
export class QuotaHolds {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #heldUntil = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  hold(channel: Channel, throttleTimeMs: number): void {
    // A default quota for all users must not hold up the audit log.
    if (throttleTimeMs <= 0 || channel.caller.mechanism === 'node') return
    const now = this.#clock.monotonic()
    for (const [key, until] of this.#heldUntil) if (until <= now) this.#heldUntil.delete(key)
    this.#heldUntil.set(keyOf(channel), now + Math.max(throttleTimeMs, this.heldMs(channel)))
  }

  /** Returns how long the next request has to wait; 0: not at all. */
  heldMs(channel: Channel): number {
    if (this.#heldUntil.size === 0) return 0
    const until = this.#heldUntil.get(keyOf(channel))
    return until === undefined ? 0 : Math.max(0, Math.ceil(until - this.#clock.monotonic()))
  }
}

function keyOf({ caller, brokerId, apiKey }: Channel): string {
  return `${brokerId} ${apiKey} ${caller.principal}`
}
