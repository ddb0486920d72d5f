import { fetch, plainFetch, READ_COMMITTED } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../src/shared/protocol/kafka/fields.ts'
import { PartitionCursor } from '../../../src/storage-node/topics/partition-cursor.ts'
import type { TopicRecord } from '../../../src/storage-node/topics/topic-record.ts'
import type { KafkaClient, Place } from './kafka-client.ts'

const BYTES = 4_000
const BYTES_KEPT = Number.POSITIVE_INFINITY
const WAIT_MS = 100

/** Returns a reader for each partition, from its start. */
export function readersOf(client: KafkaClient, topic: string, partitions: number): PartitionReader[] {
  return Array.from(
    { length: partitions },
    (_, partition) => new PartitionReader(client, { topic, partition }, 0),
  )
}

/** Reads one partition with `read_committed`, from an offset on. */
export class PartitionReader {
  readonly place: Place
  readonly #client: KafkaClient
  readonly #cursor: PartitionCursor
  /** Set when it has read all records that are known to count or not to count, and there are none after them. */
  isAtEnd = false

  constructor(client: KafkaClient, place: Place, start: number) {
    this.#client = client
    this.place = place
    this.#cursor = new PartitionCursor({ partition: place.partition, start, end: Number.POSITIVE_INFINITY })
  }

  get next(): number {
    return this.#cursor.next
  }

  async read(): Promise<TopicRecord[]> {
    const { topic, partition } = this.place
    const wanted = { partition, fetchOffset: this.next, partitionMaxBytes: BYTES }
    const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
    const answer = await this.#client.ask(this.place, fetch, 11, {
      ...plainFetch,
      isolationLevel: READ_COMMITTED,
      maxWaitMs: WAIT_MS,
      minBytes: 1,
      maxBytes: BYTES,
      topics: [{ name: topic, topicId: NO_UUID, partitions: [{ ...wanted, ...epochs }] }],
    })

    const found = answer?.topics[0]?.partitions[0]
    if (found?.errorCode !== KAFKA_ERRORS.NONE) {
      await this.#client.sleep(WAIT_MS)
      return []
    }

    this.#cursor.receive(Buffer.concat(found.records), found.abortedTransactions ?? [], BYTES_KEPT)
    const records: TopicRecord[] = []
    while (this.#cursor.hasBatch) {
      await this.#cursor.open(BYTES_KEPT)
      while (this.#cursor.first !== undefined) records.push(this.#cursor.take())
    }
    this.isAtEnd = this.next === found.highWatermark
    return records
  }
}
