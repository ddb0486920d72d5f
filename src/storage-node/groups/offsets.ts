import type { TopicPartition } from '../../shared/base/topic-partition.ts'

/** Position of a group in one partition: the offset of the next record that it wants. */
export type CommittedOffset = {
  readonly offset: number
  /** The offset as it was committed, if `offset` is too large to be exact. */
  readonly exactOffset?: bigint
  /** Leader epoch of the last record that was read; -1: not known. */
  readonly leaderEpoch: number
  /** Text that the client wants to keep with the offset. */
  readonly metadata: string
  /** Time of the commit, in epoch milliseconds. */
  readonly time: number
  /** Time when the offset is forgotten, in epoch milliseconds. Left out: `offsets.retention.minutes` decides. */
  readonly expiresAt?: number
  /** Id of the topic that was read: one that is created again with the same name is another topic. Null: not known. */
  readonly topicId: string | null
}

export function offsetFields(committed: number | bigint): Pick<CommittedOffset, 'offset' | 'exactOffset'> {
  return typeof committed === 'number'
    ? { offset: committed }
    : { offset: Number(committed), exactOffset: committed }
}

/** The offsets that one group has committed. */
export class Offsets {
  readonly #topics = new Map<string, Map<number, CommittedOffset>>()

  constructor(known: Iterable<TopicPartition & CommittedOffset> = []) {
    for (const { topic, partition, ...offset } of known) this.set({ topic, partition }, offset)
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  get({ topic, partition }: TopicPartition): CommittedOffset | undefined {
    return this.#topics.get(topic)?.get(partition)
  }

  set({ topic, partition }: TopicPartition, offset: CommittedOffset): void {
    const partitions = this.#topics.get(topic)
    if (partitions === undefined) this.#topics.set(topic, new Map([[partition, offset]]))
    else partitions.set(partition, offset)
  }

  delete({ topic, partition }: TopicPartition): void {
    const partitions = this.#topics.get(topic)
    partitions?.delete(partition)
    if (partitions?.size === 0) this.#topics.delete(topic)
  }

  get topics(): readonly string[] {
    return [...this.#topics.keys()]
  }

  partitionsOf(topic: string): readonly number[] {
    return [...(this.#topics.get(topic)?.keys() ?? [])]
  }

  *[Symbol.iterator](): Generator<TopicPartition & CommittedOffset> {
    for (const [topic, partitions] of this.#topics)
      for (const [partition, offset] of partitions) yield { topic, partition, ...offset }
  }
}
