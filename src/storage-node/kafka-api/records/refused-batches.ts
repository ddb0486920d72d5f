import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { BATCH_HEADER_BYTES, headerOf, NO_PRODUCER } from '../../../shared/protocol/kafka/record-batch.ts'
import { sequenceAfter } from '../../records/producers/producers.ts'
import type { NamedTopic } from '../named-topic.ts'
import { isById } from '../named-topic.ts'
import type { BatchFault } from './batch-faults.ts'

/** An entry is needed only until the next request of its producer arrives. */
const ENTRIES_MAX = 10_000
/** After these errors a producer sends the same batch again. */
const RETRIABLE: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
  KAFKA_ERRORS.UNKNOWN_TOPIC_ID,
  KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER,
  KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
  KAFKA_ERRORS.KAFKA_STORAGE_ERROR,
])

/**
 * The last batch of each idempotent producer that a partition has refused with a retriable error. The batches in flight
 * behind it get the same error, even if its cause is gone by then. Both other answers do harm:
 *
 * - After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka bumps its epoch and renumbers its unacknowledged batches in all
 *   partitions. Those that were stored already are stored again.
 * - A partition accepts any sequence from a producer that it does not know. librdkafka then takes the refused batch for
 *   acknowledged, too.
 */
export class RefusedBatches {
  readonly #last = new BoundedMap<string, { readonly errorCode: number; readonly nextSequence: number }>(
    ENTRIES_MAX,
  )

  /** `records` may be any bytes: most refusals come before the batch is checked. */
  note(topic: NamedTopic, partition: number, records: Buffer | null, errorCode: number): void {
    if (!RETRIABLE.has(errorCode) || records === null || records.length < BATCH_HEADER_BYTES) return
    const header = headerOf(records)
    if (header.producerId === NO_PRODUCER) return
    // An illegal name may be very long.
    if (!isById(topic) && topicNameFault(topic.name) !== null) return

    const key = keyOf(topic, partition, header)
    this.#last.setNewest(key, { errorCode, nextSequence: sequenceAfter(header.baseSequence, header.count) })
  }

  /**
   * Returns the error of the batch just before this one; null: that was not the last one refused. So if a producer gives
   * up a batch, the next one is refused once, and then judged by its sequence.
   */
  faultBefore(topic: NamedTopic, partition: number, header: BatchHeader): BatchFault | null {
    if (this.#last.size === 0 || header.producerId === NO_PRODUCER) return null
    const last = this.#last.get(keyOf(topic, partition, header))
    if (last?.nextSequence !== header.baseSequence) return null
    return {
      errorCode: last.errorCode,
      message: `the batch of producer ${header.producerId} before sequence ${header.baseSequence} was refused; send both again`,
    }
  }
}

function keyOf(topic: NamedTopic, partition: number, { producerId, producerEpoch }: BatchHeader): string {
  return `${isById(topic) ? topic.topicId : topic.name} ${partition} ${producerId} ${producerEpoch}`
}
