import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { partitionOfKey } from '../../../shared/protocol/kafka/partitioner.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import { batchWith, contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Delivered } from './own-records.ts'

const BATCH_BYTES = 256 * 1024
/** The lengths, the time and the offset of a record take at most this. */
export const RECORD_OVERHEAD = 32
/** Errors that are about a record. Any other one says nothing of it, and may pass. */
const REFUSALS: readonly number[] = [KAFKA_ERRORS.MESSAGE_TOO_LARGE, KAFKA_ERRORS.INVALID_RECORD]

/** Appends a batch with `acks=all`, once. Resolves with its offset when it is committed. */
export type Send = (
  topic: string,
  partition: number,
  batch: Buffer,
) => Promise<{ readonly errorCode: number; readonly message: string } | { readonly baseOffset: number }>

/** `isRefused` false: the record may be in its target or not, and can be sent again. */
export type Failure = { readonly isRefused: boolean; readonly message: string }

/** Appends due jobs to their topic. */
export class TargetWriter {
  readonly #broker: Broker
  readonly #send: Send
  #turn = 0

  constructor(broker: Broker, send: Send) {
    this.#broker = broker
    this.#send = send
  }

  /** Resolves with what became of each record. Those of one partition keep their order. */
  async write(
    target: Topic,
    records: readonly KeyAndValue[],
  ): Promise<Map<KeyAndValue, Delivered | Failure>> {
    const { image, brokerId } = this.#broker.clusterView
    const bytesMax = Math.min(
      BATCH_BYTES,
      configNumber(image.configOf(target, brokerId), 'max.message.bytes'),
    )
    const led = [...target.rows.keys()].filter(one => image.partition(target.rows[one]!).leader !== null)
    const anyPartition = led[this.#turn++ % led.length] ?? 0
    const byPartition = Map.groupBy(records, ({ key }) =>
      key === null ? anyPartition : partitionOfKey(key, target.rows.length),
    )

    const results = new Map<KeyAndValue, Delivered | Failure>()
    const writing = Array.from(byPartition, ([partition, own]) =>
      this.#writeInOrder(target.name, partition, batchesOf(own, bytesMax), results),
    )
    await Promise.all(writing)
    return results
  }

  async #writeInOrder(
    topic: string,
    partition: number,
    batches: KeyAndValue[][],
    results: Map<KeyAndValue, Delivered | Failure>,
  ): Promise<void> {
    for (let records = batches.shift(); records !== undefined; records = batches.shift()) {
      const batch = batchWith(records, { timestamp: Math.floor(this.#broker.expiryClock.epoch()) })
      const result = await this.#send(topic, partition, batch)
      if ('baseOffset' in result) {
        for (const [i, record] of records.entries())
          results.set(record, { partition, offset: result.baseOffset + i })
        continue
      }
      const isRefused = REFUSALS.includes(result.errorCode)
      // The halves are tried until the record that is refused stands alone.
      if (isRefused && records.length > 1) {
        batches.unshift(records.slice(0, records.length >> 1), records.slice(records.length >> 1))
        continue
      }
      const failure = { isRefused, message: result.message }
      const meant = isRefused ? records : [records, ...batches.splice(0)].flat()
      for (const record of meant) results.set(record, failure)
    }
  }
}

/** Shares records out among batches of so many bytes. A longer record gets its own. */
export function batchesOf(records: readonly KeyAndValue[], bytesMax: number): KeyAndValue[][] {
  const batches: KeyAndValue[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const record of records) {
    const size = contentBytes(record) + RECORD_OVERHEAD
    if (bytes + size > bytesMax) {
      batches.push([])
      bytes = BATCH_HEADER_BYTES
    }
    batches.at(-1)!.push(record)
    bytes += size
  }
  return batches
}
