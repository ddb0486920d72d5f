import { onTopic } from 'dmq-wire/security/acl'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { knownTopics } from '../../../shared/metadata/known-topics.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { describeTopicPartitions } from '../../../shared/protocol/kafka/apis/describe-topic-partitions.ts'
import { NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import { handler } from '../handler.ts'
import { missingTopicCode } from '../named-topic.ts'
import { IN_HANDLER } from '../rights.ts'
import { brokersOf, describedPartition, type View } from './metadata.ts'

const PARTITIONS_MAX = 2_000
/** The version of Metadata whose error codes are used: clients that send this request know them all. */
const LATEST = 13

/** Describes partitions in the order of topic names, up to a limit for each answer; `nextCursor` says where to go on. */
export const handleDescribeTopicPartitions = handler(
  describeTopicPartitions,
  // DESCRIBE on each topic. A list of all leaves the others out.
  IN_HANDLER,
  ({ broker }, request, { client, access }) => {
    const { image } = broker.clusterView
    const reachable = new Set(brokersOf(image, client.listener).map(({ nodeId }) => nodeId))
    const view = { image, reachable, version: LATEST, creates: false }

    const { cursor } = request
    const all =
      request.topics.length === 0 ? knownTopics(access, image) : request.topics.map(({ name }) => name)
    const isLost =
      cursor !== null &&
      (cursor.partitionIndex < 0 || (request.topics.length > 0 && !all.includes(cursor.topicName)))
    if (isLost)
      return {
        throttleTimeMs: 0,
        topics: request.topics.map(({ name }) => unknown(name, KAFKA_ERRORS.INVALID_REQUEST)),
        nextCursor: null,
      }

    const names = [...new Set(all)].sort().filter(name => cursor === null || name >= cursor.topicName)

    let left = Math.min(Math.max(1, request.responsePartitionLimit), PARTITIONS_MAX)
    const topics = []
    for (const name of names) {
      if (!access.may(onTopic('DESCRIBE', name))) {
        topics.push(unknown(name, KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED))
        continue
      }
      const topic = image.topic(name)
      const from = name === cursor?.topicName ? cursor.partitionIndex : 0
      const nextCursor = { topicName: name, partitionIndex: from }
      if (left === 0) return { throttleTimeMs: 0, topics, nextCursor }

      topics.push(
        topic === undefined
          ? unknown(name)
          : {
              ...described(view, topic, from, left),
              topicAuthorizedOperations: access.operationsOn('TOPIC', name),
            },
      )
      const end = from + left
      if (topic !== undefined && topic.rows.length > end)
        return { throttleTimeMs: 0, topics, nextCursor: { topicName: name, partitionIndex: end } }
      left -= topic === undefined ? 0 : topic.rows.length - from
    }
    return { throttleTimeMs: 0, topics, nextCursor: null }
  },
)

function described(view: View, topic: Topic, from: number, count: number) {
  const rows = topic.rows.slice(from, from + count)
  return {
    errorCode: KAFKA_ERRORS.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: INTERNAL_TOPICS.has(topic.name),
    partitions: rows.map(row => {
      const partition = view.image.partition(row)
      const eligibleLeaderReplicas = membersOf(partition.replicas, partition.elr)
      return { ...describedPartition(view, partition), eligibleLeaderReplicas, lastKnownElr: [] }
    }),
  }
}

function unknown(name: string, errorCode = missingTopicCode(name)) {
  return {
    errorCode,
    name,
    topicId: NO_UUID,
    isInternal: false,
    partitions: [],
    topicAuthorizedOperations: NO_OPERATIONS,
  }
}
