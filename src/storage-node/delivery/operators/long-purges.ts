import { DmqError } from '../../../shared/base/errors.ts'
import { type Clock, within } from '../../../shared/io/clock.ts'

/** The metadata node that has asked waits for 30 s. */
const REQUEST_MS = 15_000

/** Lets a purge go on when its request can wait no longer. A retried request then waits for that purge, and begins no other. */
export class LongPurges {
  readonly #clock: Pick<Clock, 'timer'>
  readonly #running = new Map<string, Promise<boolean>>()

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock
  }

  /** `which`: the jobs that it means. */
  async run(queue: string, which: string, purge: () => Promise<void>): Promise<void> {
    const key = `${which} ${queue}`
    const purging = this.#running.get(key) ?? purge().then(() => true)
    if (await within(purging, REQUEST_MS, this.#clock, false)) return
    this.#running.set(key, purging)
    const forget = (): void => void this.#running.delete(key)
    purging.then(forget, forget)
    throw new DmqError(
      'COMMIT_TIMEOUT',
      `the purge of ${queue} has not finished yet, and goes on. Purge again to wait for its end`,
    )
  }
}
