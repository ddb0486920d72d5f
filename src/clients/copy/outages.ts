import { isExplained, messageOf } from 'dmq-wire/base/errors'
import { Later, LockLost, Patience, type Timing } from './patience.ts'

export type OutageOptions = Timing & {
  /** True: the copy runs in rounds until it is told to end. */
  readonly isFollowing?: boolean | undefined
  /** Called with each thing that the user should know. */
  readonly tell: (note: string) => void
}

/** What is not done while an outage lasts, such as `orders-3 is not copied`. `key` tells outages of one thing apart. */
export type Subject = { readonly key: string; readonly text: string }

type Outage = { readonly since: number; fault: string | null }

/**
 * What cannot be done at the moment, and since when. An outage becomes a fault after the timeout, when an election would
 * long be over. A single run waits for that long. A copy that follows never waits: it goes on with the rest, tries again in
 * its next round, and says when a fault begins and ends.
 */
export class Outages {
  readonly #options: OutageOptions
  readonly #all = new Map<string, Outage>()
  /**
   * Set when a copy that follows has got through a round. Until then a refusal is a mistake in the command, and ends it.
   * From then on it is an outage: a cluster that restarts may refuse a login, and a full disk may be cleared.
   */
  outlastsRefusals = false

  constructor(options: OutageOptions) {
    this.#options = options
  }

  get faults(): string[] {
    return [...this.#all.values()].flatMap(({ fault }) => fault ?? [])
  }

  /** Notes a failure. Returns whether to try again before going on. */
  fail({ key, text }: Subject, why: string, since = this.#options.clock.monotonic()): boolean {
    const { clock, timeoutMs, isFollowing, tell } = this.#options
    const outage = this.#all.get(key) ?? { since, fault: null }
    this.#all.set(key, outage)
    if (clock.monotonic() - outage.since < timeoutMs) return !isFollowing
    const fault = `${text}: ${why} (tried for ${timeoutMs} ms)`
    if (isFollowing && outage.fault === null) tell(`${fault}. It goes on trying`)
    outage.fault = fault
    return false
  }

  end({ key, text }: Subject): void {
    if (this.#options.isFollowing && this.#all.get(key)?.fault != null)
      this.#options.tell(`this is over: ${text}`)
    this.#all.delete(key)
  }

  /** Drops the outages of things that are no longer copied. */
  forget(isGone: (key: string) => boolean): void {
    for (const key of this.#all.keys()) if (isGone(key)) this.#all.delete(key)
  }

  /** Does a step without which nothing goes on. A single run retries it; a copy that follows ends its round. */
  retry<T>(work: () => Promise<T>): Promise<T> {
    return this.#options.isFollowing ? work() : new Patience(this.#options).retry(work)
  }

  /** In a copy that follows, a failure of this work is an outage, and the result is undefined. A single run retries it. */
  async attempt<T>(subject: Subject, work: () => Promise<T>): Promise<T | undefined> {
    if (!this.#options.isFollowing) return this.retry(work)
    const began = this.#options.clock.monotonic()
    try {
      const result = await work()
      this.end(subject)
      return result
    } catch (error) {
      if (!this.mayPass(error)) throw error
      this.fail(subject, messageOf(error), began)
      return undefined
    }
  }

  mayPass(error: unknown): boolean {
    return (
      error instanceof Later || (this.outlastsRefusals && isExplained(error) && !(error instanceof LockLost))
    )
  }
}
