import type { Clock } from '../../shared/io/clock.ts'
import type { Leadership } from './consensus.ts'

/** Lets a leader that hands over wait until it no longer leads, and until another node does. */
export class Succession {
  readonly #clock: Clock
  #deposed = Promise.withResolvers<boolean>()
  #succeeded = Promise.withResolvers<boolean>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  changed({ role, leader }: Leadership): void {
    if (role === 'LEADER') return
    this.#deposed.resolve(true)
    this.#deposed = Promise.withResolvers()
    if (leader === null) return
    this.#succeeded.resolve(true)
    this.#succeeded = Promise.withResolvers()
  }

  /** Resolves when this node no longer leads; false: it still does after `timeoutMs`. */
  deposed(timeoutMs: number): Promise<boolean> {
    return this.#within(timeoutMs, this.#deposed)
  }

  /** Resolves when another node leads; false: this node knows of none after `timeoutMs`. */
  succeeded(timeoutMs: number): Promise<boolean> {
    return this.#within(timeoutMs, this.#succeeded)
  }

  #within(timeoutMs: number, { promise }: PromiseWithResolvers<boolean>): Promise<boolean> {
    const late = Promise.withResolvers<boolean>()
    const timer = this.#clock.timer(timeoutMs, () => late.resolve(false))
    return Promise.race([promise.finally(() => timer.cancel()), late.promise])
  }
}
