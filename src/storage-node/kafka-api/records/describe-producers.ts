import { onTopic } from 'dmq-wire/security/acl'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { describeProducers } from '../../../shared/protocol/kafka/apis/describe-producers.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { handler } from '../handler.ts'
import { missingTopicCode } from '../named-topic.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'

export const handleDescribeProducers = handler(
  describeProducers,
  {
    each: 'topics',
    need: ({ name }) => (topicNameFault(name) === null ? onTopic('READ', name) : null),
    answeredIn: 'topics',
  },
  ({ broker }, { topics }) => {
    refuseRepeatedPartitions(topics, each => each.partitionIndexes)

    return {
      throttleTimeMs: 0,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map(each => producersOf(broker, name, each)),
      })),
    }
  },
)

/** Returns the producers of a partition. Any replica knows them, not only the leader. */
function producersOf(broker: Broker, topic: string, partitionIndex: number) {
  const known = broker.clusterView.image.topic(topic)
  const hosted = known && broker.hosted(known.id, partitionIndex)
  const missing =
    known?.rows[partitionIndex] === undefined ? missingTopicCode(topic) : KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
  return {
    partitionIndex,
    errorCode: hosted === undefined ? missing : KAFKA_ERRORS.NONE,
    errorMessage: null,
    activeProducers: hosted === undefined ? [] : hosted.activeProducers(),
  }
}
