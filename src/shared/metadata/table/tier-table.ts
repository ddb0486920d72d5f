import { canonical } from '../canonical.ts'
import { type RowHash, RowHasher } from '../state-hash.ts'
import type { PartitionTier, TierRow } from '../tier.ts'

/** The rows of the partitions that have, or had, segments in the bucket. */
export class TierTable {
  readonly #topics = new Map<string, Map<number, PartitionTier>>()

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  get(topicId: string, partition: number): TierRow | undefined {
    return this.#topics.get(topicId)?.get(partition)?.tier
  }

  ofTopic(topicId: string): PartitionTier[] {
    return [...(this.#topics.get(topicId)?.values() ?? [])]
  }

  /** Unordered. */
  all(): PartitionTier[] {
    return [...this.#topics.keys()].flatMap(topicId => this.ofTopic(topicId))
  }

  /** Returns the row that it replaces. */
  set(row: PartitionTier): PartitionTier | undefined {
    const rows = this.#topics.get(row.topicId) ?? new Map<number, PartitionTier>()
    const before = rows.get(row.partition)
    this.#topics.set(row.topicId, rows.set(row.partition, row))
    return before
  }

  /** Returns the rows that it removes. */
  removeTopic(topicId: string): PartitionTier[] {
    const rows = this.ofTopic(topicId)
    this.#topics.delete(topicId)
    return rows
  }
}

export function hashTier(row: PartitionTier): RowHash {
  return new RowHasher().text(canonical(row)).finish()
}
