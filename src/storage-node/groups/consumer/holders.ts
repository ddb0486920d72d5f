import type { Partitions } from './partitions.ts'

/** Tells which member has a partition, or has not said yet that it gave it up. */
export class Holders {
  readonly #topics = new Map<string, Map<number, string>>()

  has(memberId: string, partitions: Partitions): void {
    for (const [topicId, some] of partitions) {
      const holders = this.#topics.get(topicId) ?? new Map<number, string>()
      for (const partition of some) holders.set(partition, memberId)
      this.#topics.set(topicId, holders)
    }
  }

  hasNot(memberId: string, partitions: Partitions): void {
    for (const [topicId, some] of partitions) {
      const holders = this.#topics.get(topicId)
      for (const partition of some) if (holders?.get(partition) === memberId) holders.delete(partition)
      if (holders?.size === 0) this.#topics.delete(topicId)
    }
  }

  isFreeFor(memberId: string, topicId: string, partition: number): boolean {
    const holder = this.#topics.get(topicId)?.get(partition)
    return holder === undefined || holder === memberId
  }
}
