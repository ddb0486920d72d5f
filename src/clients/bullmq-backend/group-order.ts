import type { QueueError } from '../queue-library/errors.ts'

/** Keeps the adds of each group in the order of their calls. One that reads before it writes would be passed by those behind it. */
export class GroupOrder {
  /** For each group, the end of its last add that reads. It rejects if the group was full. */
  readonly #reading = new Map<unknown, Promise<void>>()

  add<T>(group: unknown, work: () => Promise<T>): Promise<T> {
    return this.#reading.get(group)?.then(work) ?? work()
  }

  addAfterReading<T>(group: unknown, work: () => Promise<T>): Promise<T> {
    const added = this.add(group, work)
    if (group === undefined) return added

    // The adds behind a refused one fail with it. They would else run before it, however it is added again.
    const ended = added.then(
      () => {},
      (error: QueueError) => (error.code === 'KEY_IS_FULL' ? Promise.reject(error) : undefined),
    )
    const forget = (): void => {
      if (this.#reading.get(group) === ended) this.#reading.delete(group)
    }
    this.#reading.set(group, ended)
    ended.then(forget, forget)
    return added
  }
}
