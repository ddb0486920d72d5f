import type { Broker } from '../../../broker/broker.ts'
import type { CommittedOffset, TopicPartition } from '../../../groups/offsets.ts'
import { offsetFields } from '../../../groups/offsets.ts'
import { clusterNumber } from '../../../metadata/cluster-config.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'

type Wanted = {
  readonly partitionIndex: number
  readonly committedOffset: number | bigint
  readonly committedLeaderEpoch: number
  readonly committedMetadata: string | null
}
type WantedTopic = { readonly name: string; readonly partitions: readonly Wanted[] }

export type CheckedOffsets = {
  /** The valid offsets of the request. */
  readonly offsets: readonly (TopicPartition & CommittedOffset)[]
  /** Returns the answer for each partition, given the error code of the valid ones. */
  readonly answer: (
    errorCode: number,
  ) => { name: string; partitions: { partitionIndex: number; errorCode: number }[] }[]
}

/**
 * Checks each partition of a commit by itself.
 *
 * @param retentionMs Time for which the offsets are kept; negative: as the broker is configured. Only old clients say it.
 */
export function checkOffsets(
  broker: Broker,
  topics: readonly WantedTopic[],
  retentionMs = -1,
): CheckedOffsets {
  refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

  const faults = topics.map(({ name, partitions }) => partitions.map(each => faultOf(broker, name, each)))

  const { image } = broker.place
  const time = broker.ages.epoch()
  const expiry = retentionMs < 0 ? {} : { expiresAt: time + retentionMs }
  const offsets = topics.flatMap(({ name: topic, partitions }, i) =>
    partitions
      .filter((_, j) => faults[i]![j] === KAFKA_ERRORS.NONE)
      .map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => ({
        topic,
        partition: partitionIndex,
        ...offsetFields(committedOffset),
        leaderEpoch: committedLeaderEpoch,
        metadata: committedMetadata ?? '',
        time,
        topicId: image.topic(topic)!.id,
        ...expiry,
      })),
  )

  const answer = (outcome: number) =>
    topics.map(({ name, partitions }, i) => ({
      name,
      partitions: partitions.map(({ partitionIndex }, j) => ({
        partitionIndex,
        errorCode: faults[i]![j] === KAFKA_ERRORS.NONE ? outcome : faults[i]![j]!,
      })),
    }))
  return { offsets, answer }
}

function faultOf(broker: Broker, topic: string, { partitionIndex, committedMetadata }: Wanted): number {
  const { image } = broker.place
  if (image.topic(topic)?.rows[partitionIndex] === undefined) return KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
  return (committedMetadata?.length ?? 0) > clusterNumber(image.cluster.config, 'offset.metadata.max.bytes')
    ? KAFKA_ERRORS.OFFSET_METADATA_TOO_LARGE
    : KAFKA_ERRORS.NONE
}
