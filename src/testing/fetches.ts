import type { TopicPartition } from '../shared/base/topic-partition.ts'

type Connection = { readonly isOpen: boolean }

/** Which connections have begun to read which partitions, and at which offset. Only then a consumer has its position. */
export class Fetches {
  /** First offsets by client id and partition, and by connection. */
  readonly #first = new Map<string, Map<Connection, number>>()

  note(connection: Connection, clientId: string | null, place: TopicPartition, offset: number): void {
    const key = readerKey(clientId, place)
    const readers = this.#first.get(key) ?? new Map<Connection, number>()
    this.#first.set(key, readers)
    if (readers.has(connection)) return
    for (const other of readers.keys()) if (!other.isOpen) readers.delete(other)
    readers.set(connection, offset)
  }

  /** Returns the offset at which each open connection of a client began to read a partition. */
  beginnings(clientId: string, place: TopicPartition): number[] {
    return [...(this.#first.get(readerKey(clientId, place)) ?? [])].flatMap(([{ isOpen }, offset]) =>
      isOpen ? offset : [],
    )
  }

  clear(): void {
    this.#first.clear()
  }
}

export function readerKey(clientId: string | null, { topic, partition }: TopicPartition): string {
  return `${topic} ${partition} ${clientId ?? ''}`
}
