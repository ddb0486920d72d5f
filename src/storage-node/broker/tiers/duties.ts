import type { Clock } from '../../../shared/io/clock.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import { BucketRefusal } from '../../tiers/tier-store.ts'

/** `since`: epoch milliseconds. */
export type TierFault = { readonly reason: string; readonly since: number }

export type DutiesParts = {
  readonly expiryClock: Clock
  readonly retryMs: number
  /** Called when a duty begins to fail. */
  readonly failed: (reason: string) => void
}

const RETRY_MS_MAX = 3_600_000

/** The bucket refuses to delete some objects. That lasts as long as their lock, and each attempt asks for all of them. */
export class UndeletableObjects extends BucketRefusal {}

/** Work that is repeated. Each kind runs once at a time and beside the others, and rests after a failure. */
export class Duties<Duty extends string> {
  readonly #parts: DutiesParts
  readonly #running = new Map<Duty, Promise<void>>()
  readonly #faults = new Map<Duty, TierFault & { readonly againAt: number }>()

  constructor(parts: DutiesParts) {
    this.#parts = parts
  }

  /** Why one of them fails; null: none does. */
  get fault(): TierFault | null {
    return this.#faults.values().next().value ?? null
  }

  /** Resolves when the work is done, or has failed with {@link UnreadableRecords}. It joins a run that is under way. */
  run(duty: Duty, work: () => Promise<void>): Promise<void> {
    if (this.#parts.expiryClock.monotonic() < (this.#faults.get(duty)?.againAt ?? 0)) return Promise.resolve()
    return this.#running.get(duty) ?? this.#begin(duty, work)
  }

  /** Runs the work next, even after a failure. Returns why it has failed; null: it has not. */
  async runNow(duty: Duty, work: () => Promise<void>): Promise<string | null> {
    while (this.#running.has(duty)) await this.#running.get(duty)
    await this.#begin(duty, work)
    return this.#faults.get(duty)?.reason ?? null
  }

  #begin(duty: Duty, work: () => Promise<void>): Promise<void> {
    const running = work()
      .then(
        () => void this.#faults.delete(duty),
        error => this.#failed(duty, error),
      )
      .finally(() => this.#running.delete(duty))
    this.#running.set(duty, running)
    return running
  }

  #failed(duty: Duty, error: unknown): void {
    if (!(error instanceof UnreadableRecords)) throw error
    const { expiryClock, retryMs, failed } = this.#parts
    const before = this.#faults.get(duty)
    if (before === undefined) failed(error.message)
    const since = before?.since ?? expiryClock.epoch()
    const backoffMs =
      error instanceof UndeletableObjects ? Math.min(expiryClock.epoch() - since, RETRY_MS_MAX) : 0
    this.#faults.set(duty, {
      reason: error.message,
      since,
      againAt: expiryClock.monotonic() + Math.max(retryMs, backoffMs),
    })
  }
}
