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

/**
 * Commits or refuses each partition by itself. `commit` takes all valid ones, and resolves with an error code.
 *
 * @param retentionMs Time for which the offsets are kept; negative: as the broker is configured. Only old clients say it.
 */
export async function commitTopics(
  broker: Broker,
  topics: readonly WantedTopic[],
  commit: (offsets: readonly (TopicPartition & CommittedOffset)[]) => Promise<number>,
  retentionMs = -1,
) {
  refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

  const faults = topics.map(({ name, partitions }) => partitions.map(each => faultOf(broker, name, each)))

  const { image } = broker.place
  const time = broker.ages.epoch()
  const expiry = retentionMs < 0 ? {} : { expiresAt: time + retentionMs }
  const sound = topics.flatMap(({ name: topic, partitions }, i) =>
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
  const outcome = await commit(sound)

  return topics.map(({ name, partitions }, i) => ({
    name,
    partitions: partitions.map(({ partitionIndex }, j) => ({
      partitionIndex,
      errorCode: faults[i]![j] === KAFKA_ERRORS.NONE ? outcome : faults[i]![j]!,
    })),
  }))
}

function faultOf(broker: Broker, topic: string, { partitionIndex, committedMetadata }: Wanted): number {
  const { image } = broker.place
  if (image.topic(topic)?.rows[partitionIndex] === undefined) return KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
  return (committedMetadata?.length ?? 0) > clusterNumber(image.cluster.config, 'offset.metadata.max.bytes')
    ? KAFKA_ERRORS.OFFSET_METADATA_TOO_LARGE
    : KAFKA_ERRORS.NONE
}
