/** A map with partitions as keys. */
export class ByPartition<T> {
  readonly #topics = new Map<string, Map<number, T>>()

  get(topicId: string, partition: number): T | undefined {
    return this.#topics.get(topicId)?.get(partition)
  }

  set(topicId: string, partition: number, value: T): void {
    const topic = this.#topics.get(topicId)
    if (topic === undefined) this.#topics.set(topicId, new Map([[partition, value]]))
    else topic.set(partition, value)
  }

  delete(topicId: string, partition: number): void {
    const topic = this.#topics.get(topicId)
    topic?.delete(partition)
    if (topic?.size === 0) this.#topics.delete(topicId)
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  /** The partitions of one topic. */
  idsOf(topicId: string): readonly number[] {
    return [...(this.#topics.get(topicId)?.keys() ?? [])]
  }

  get topicIds(): readonly string[] {
    return [...this.#topics.keys()]
  }

  *[Symbol.iterator](): Generator<T> {
    for (const topic of this.#topics.values()) yield* topic.values()
  }
}
