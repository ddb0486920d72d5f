import type { QueueError } from '../../dmq-queue/src/internal.ts'
import { isOutage } from '../../dmq-queue/src/internal.ts'

/** Keeps the adds of each group in the order of their calls. One that reads before it writes would be passed by those behind it. */
export class GroupOrder {
  /** For each group, the end of its last add that reads. It rejects if the group was full, or the cluster was away. */
  readonly #reading = new Map<unknown, Promise<void>>()

  add<T>(group: unknown, work: () => Promise<T>): Promise<T> {
    return this.#reading.get(group)?.then(work) ?? work()
  }

  /** `work` begins at once, so it can take its place among other adds too. It reads only after `before`. */
  addAfterReading<T>(group: unknown, work: (before: Promise<void> | undefined) => Promise<T>): Promise<T> {
    const added = work(this.#reading.get(group))
    if (group === undefined) return added

    // The adds behind a refused one fail with it. They would else run before it, however it is added again, or each wait for
    // the whole timeout in turn.
    const ended = added.then(
      () => {},
      (error: QueueError) =>
        error.code === 'KEY_IS_FULL' || isOutage(error) ? Promise.reject(error) : undefined,
    )
    const forget = (): void => {
      if (this.#reading.get(group) === ended) this.#reading.delete(group)
    }
    this.#reading.set(group, ended)
    ended.then(forget, forget)
    return added
  }
}
