import { DmqError } from '../../../shared/base/errors.ts'
import { type Clock, within } from '../../../shared/io/clock.ts'
import type { Tally } from '../../../shared/protocol/peers/bulk-messages.ts'

/** The metadata node that has asked waits for 30 s. */
const REQUEST_MS = 15_000

/** Lets a purge go on when its request can wait no longer. A retried request then waits for that purge, and begins no other. */
export class LongPurges {
  readonly #clock: Pick<Clock, 'timer'>
  readonly #running = new Map<string, Promise<Tally>>()

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock
  }

  /** `which`: the jobs that it means. */
  async run(queue: string, which: string, purge: () => Promise<Tally>): Promise<Tally> {
    const key = `${which} ${queue}`
    const purging = this.#running.get(key) ?? purge()
    const tally = await within(purging, REQUEST_MS, this.#clock, null)
    if (tally !== null) return tally
    this.#running.set(key, purging)
    const forget = (): void => void this.#running.delete(key)
    purging.then(forget, forget)
    throw new DmqError(
      'COMMIT_TIMEOUT',
      `the purge of ${queue} has not finished yet, and goes on. Purge again to wait for its end`,
    )
  }
}
