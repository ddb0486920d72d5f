import { DmqError } from 'dmq-wire/base/errors'

export const ACCEPTED = 'ACCEPTED'

/** Counts heartbeats by their result: ACCEPTED, or the code of the error. */
export class HeartbeatCounts {
  readonly #counts = new Map<string, number>([[ACCEPTED, 0]])

  /** Times that the heartbeats of a broker that is not fenced began to be late. */
  late = 0

  /** Counts the result of one heartbeat, and passes it on. */
  async of<T>(handle: () => Promise<T>): Promise<T> {
    try {
      const result = await handle()
      this.#add(ACCEPTED)
      return result
    } catch (error) {
      this.#add(error instanceof DmqError ? error.code : 'INTERNAL')
      throw error
    }
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#counts
  }

  #add(result: string): void {
    this.#counts.set(result, (this.#counts.get(result) ?? 0) + 1)
  }
}
