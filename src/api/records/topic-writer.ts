import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import { partitionOfKey } from '../../protocol/kafka/partitioner.ts'
import { contentBytes, type NewRecord } from '../../protocol/kafka/records.ts'
import type { WrittenLine } from '../../protocol/rest/record-schemas.ts'
import type { LeaderClient } from '../kafka/leader-client.ts'
import { PartitionWriter } from './partition-writer.ts'
import { recordOf } from './record-lines.ts'

/** Limit for the bytes of a batch, before it is written: most topics take a megabyte. */
const BATCH_BYTES = 900_000
const RECORD_OVERHEAD = 100

type Placed = { readonly line: number; readonly partition: number; readonly record: NewRecord }

/** Writes records that come as lines of JSON, wherever the leaders of their partitions are. */
export class TopicWriter {
  readonly #client: LeaderClient
  readonly #newProducerId: () => Promise<number | null>
  /** Writers by topic id and partition. */
  readonly #writers = new Map<string, PartitionWriter>()
  /** Records without a key: each request brings them to the next partition. */
  #turn = 0

  constructor(client: LeaderClient, newProducerId: () => Promise<number | null>) {
    this.#client = client
    this.#newProducerId = newProducerId
  }

  /** Resolves with one line for each record, in their order. */
  async write(topic: string, lines: readonly string[]): Promise<WrittenLine[]> {
    const { id, rows } = this.#client.broker.place.image.topic(topic)!
    const written: WrittenLine[] = []
    const placed = lines.flatMap((text, line) => {
      const where = this.#place(text, rows.length)
      if (typeof where !== 'string') return { line, ...where }
      written[line] = { error: { code: 'INVALID_REQUEST', message: where } }
      return []
    })
    this.#turn += 1

    const batches = [...Map.groupBy(placed, ({ partition }) => partition)].flatMap(([, some]) =>
      batchesOf(some),
    )
    await Promise.all(batches.map(batch => this.#writeBatch(topic, id, batch, written)))
    return written
  }

  /** Returns a record with its partition, or a text that says what is wrong with the line. */
  #place(text: string, count: number): Omit<Placed, 'line'> | string {
    const record = recordOf(text)
    if (typeof record === 'string') return record
    const partition = this.#partitionFor(record, count)
    return partition < count
      ? { partition, record }
      : `there is no partition ${partition}: the topic has ${count}, from 0 on`
  }

  #partitionFor({ partition, key }: NewRecord & { readonly partition?: number }, count: number): number {
    return partition ?? (key === null ? this.#turn % count : partitionOfKey(key, count))
  }

  async #writeBatch(
    topic: string,
    topicId: string,
    batch: readonly Placed[],
    written: WrittenLine[],
  ): Promise<void> {
    const { partition } = batch[0]!
    const outcome = await this.#writer(topic, topicId, partition).write(batch.map(({ record }) => record))
    for (const [i, { line }] of batch.entries())
      written[line] =
        'baseOffset' in outcome
          ? { partition, offset: outcome.baseOffset + i }
          : {
              error: { code: nameOf(outcome.errorCode), message: outcome.message ?? 'the record is refused' },
            }
  }

  #writer(topic: string, topicId: string, partition: number): PartitionWriter {
    const name = `${topicId} ${partition}`
    const parts = { client: this.#client, topic, partition, newProducerId: this.#newProducerId }
    const writer = this.#writers.get(name) ?? new PartitionWriter(parts)
    this.#writers.set(name, writer)
    return writer
  }
}

function nameOf(errorCode: number): string {
  return Object.entries(KAFKA_ERRORS).find(([, code]) => code === errorCode)?.[0] ?? `KAFKA_${errorCode}`
}

/** Makes batches of records in their order, each as large as topics take it. */
function batchesOf(placed: readonly Placed[]): Placed[][] {
  const batches: Placed[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const one of placed) {
    const size = sizeOf(one.record)
    if (bytes + size > BATCH_BYTES) {
      batches.push([])
      bytes = 0
    }
    batches.at(-1)!.push(one)
    bytes += size
  }
  return batches
}

function sizeOf(record: NewRecord): number {
  return RECORD_OVERHEAD + contentBytes(record)
}
