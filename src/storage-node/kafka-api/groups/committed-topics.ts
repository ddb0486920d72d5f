import type { Permission } from 'dmq-wire/security/acl'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import type { offsetCommit } from '../../../shared/protocol/kafka/apis/offset-commit.ts'
import type { txnOffsetCommit } from '../../../shared/protocol/kafka/apis/txn-offset-commit.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CommittedOffset } from '../../groups/offsets.ts'
import { offsetFields } from '../../groups/offsets.ts'
import type { NamedTopic } from '../named-topic.ts'
import { topicIn, unknownTopicCode } from '../named-topic.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import {
  type Guard,
  guardItems,
  type ItemPermissions,
  lacking,
  onNamedTopic,
  refused,
  skippingEmpty,
} from '../rights.ts'

type Wanted = {
  readonly partitionIndex: number
  readonly committedOffset: number | bigint
  readonly committedLeaderEpoch: number
  readonly committedMetadata: string | null
}
type WantedTopic = NamedTopic & { readonly partitions: readonly Wanted[] }

export type CheckedOffsets = {
  /** The valid offsets of the request. */
  readonly offsets: readonly (TopicPartition & CommittedOffset)[]
  /** Returns the answer for each partition, given the error code of the valid ones. */
  readonly answer: (
    errorCode: number,
  ) => (NamedTopic & { partitions: { partitionIndex: number; errorCode: number }[] })[]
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

  const faults = topics.map(named => named.partitions.map(each => faultOf(broker, named, each)))

  const { image } = broker.clusterView
  const time = broker.expiryClock.epoch()
  const expiry = retentionMs < 0 ? {} : { expiresAt: time + retentionMs }
  const offsets = topics.flatMap((named, i) =>
    named.partitions
      .filter((_, j) => faults[i]![j] === KAFKA_ERRORS.NONE)
      .map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => ({
        topic: topicIn(image, named)!.name,
        partition: partitionIndex,
        ...offsetFields(committedOffset),
        leaderEpoch: committedLeaderEpoch,
        metadata: committedMetadata ?? '',
        time,
        topicId: topicIn(image, named)!.id,
        ...expiry,
      })),
  )

  const answer = (outcome: number) =>
    topics.map(({ partitions, ...named }, i) => ({
      ...named,
      partitions: partitions.map(({ partitionIndex }, j) => ({
        partitionIndex,
        errorCode: faults[i]![j] === KAFKA_ERRORS.NONE ? outcome : faults[i]![j]!,
      })),
    }))
  return { offsets, answer }
}

function faultOf(broker: Broker, named: NamedTopic, { partitionIndex, committedMetadata }: Wanted): number {
  const { image } = broker.clusterView
  const topic = topicIn(image, named)
  if (topic === undefined) return unknownTopicCode(named)
  if (topic.rows[partitionIndex] === undefined) return KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
  return (committedMetadata?.length ?? 0) > clusterNumber(image.cluster.config, 'offset.metadata.max.bytes')
    ? KAFKA_ERRORS.OFFSET_METADATA_TOO_LARGE
    : KAFKA_ERRORS.NONE
}

const READS_EACH_TOPIC: ItemPermissions<typeof offsetCommit> = {
  each: 'topics',
  need: (topic, { image }) => onNamedTopic('READ', image, topic),
  answeredIn: 'topics',
  refusedFirst: true,
}

/** A commit needs these rights as a whole, and READ on each topic. Both APIs list their topics alike. */
export function commitGuard<A extends typeof offsetCommit | typeof txnOffsetCommit>(
  needs: (request: RequestOf<A>) => readonly Permission[],
): Guard<A> {
  const items = READS_EACH_TOPIC as unknown as ItemPermissions<A>
  return (request, guarding) => {
    const refusal = lacking(guarding.access, needs(request))
    if (refusal !== null) return refused(request, guarding, refusal)
    return guardItems(request, skippingEmpty(guarding, items.each), items)
  }
}
