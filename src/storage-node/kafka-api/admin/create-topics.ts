import { requestOf } from 'dmq-wire/rest/request'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import { newTopicConfig } from '../../../shared/metadata/min-isr.ts'
import { settledReplicas } from '../../../shared/metadata/reassignment.ts'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { checkTopicConfig } from '../../../shared/metadata/topic-config.ts'
import { allowingOffline, topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { createTopics } from '../../../shared/protocol/kafka/apis/create-topics.ts'
import { configsOf } from '../../../shared/protocol/kafka/described-configs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { type Guard, guardItems } from '../rights.ts'
import { change, isRepeated, type Outcome, REPEATED, refusal, replicasFault } from './controller-change.ts'
import { QUORUM_TOPIC } from './describe-quorum.ts'

type NewTopic = RequestOf<typeof createTopics>['topics'][number]
type Asked = { readonly validateOnly: boolean; readonly timeoutMs: number }

/** The number that stands for the default of the cluster. */
const USUAL = -1
const OF_WISHES: readonly number[] = [
  KAFKA_ERRORS.INVALID_CONFIG,
  KAFKA_ERRORS.INVALID_PARTITIONS,
  KAFKA_ERRORS.INVALID_REPLICATION_FACTOR,
  KAFKA_ERRORS.INVALID_REPLICA_ASSIGNMENT,
]
const NO_NEW_TOPIC = {
  topicConfigErrorCode: 0,
  configs: [],
  topicId: NO_UUID,
  numPartitions: -1,
  replicationFactor: -1,
}

/** The configs of a new topic are shown only to a caller that may describe them. */
const guard: Guard<typeof createTopics> = async (request, guarding) => {
  const { access } = guarding
  const answer = await guardItems(request, guarding, {
    each: 'topics',
    need: ({ name }) => (access.isGranted(onCluster('CREATE')) ? null : onTopic('CREATE', name)),
    answeredIn: 'topics',
  })
  const shown = answer.topics.map(topic =>
    topic.errorCode !== KAFKA_ERRORS.NONE || access.sees(onTopic('DESCRIBE_CONFIGS', topic.name))
      ? topic
      : {
          ...topic,
          ...NO_NEW_TOPIC,
          topicId: topic.topicId,
          topicConfigErrorCode: KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED,
        },
  )
  return { ...answer, topics: shown }
}

export const handleCreateTopics = handler(createTopics, guard, async (context, request) => {
  const isTwice = isRepeated(request.topics, ({ name }) => name)
  const topics = request.topics.map(async topic => {
    const outcome = isTwice(topic) ? REPEATED : firstOf(context, topic, await create(context, topic, request))
    const isDone = outcome.errorCode === KAFKA_ERRORS.NONE
    return {
      name: topic.name,
      ...outcome,
      ...NO_NEW_TOPIC,
      ...(isDone ? described(context, topic, request) : {}),
    }
  })
  return { throttleTimeMs: 0, topics: await Promise.all(topics) }
})

/** That the topic exists comes before what else is wrong: clients that create it "if it is not there" then go on. */
function firstOf({ broker }: KafkaContext, { name }: NewTopic, outcome: Outcome): Outcome {
  return OF_WISHES.includes(outcome.errorCode) && broker.clusterView.image.topic(name) !== undefined
    ? refusal('TOPIC_ALREADY_EXISTS', `topic ${name} already exists`)
    : outcome
}

/** Describes the topic as it was made, or as it would be. */
function described(context: KafkaContext, wanted: NewTopic, { validateOnly }: Asked) {
  const { image, brokerId } = context.broker.clusterView
  const topic = validateOnly ? undefined : image.topic(wanted.name)
  if (topic !== undefined) {
    const { id: topicId, rows, replicationFactor, config } = topic
    return {
      topicId,
      numPartitions: rows.length,
      replicationFactor,
      configs: configsOf(image, brokerId, config, settledReplicas(image, topic)),
    }
  }
  const size = sizeOf(context, wanted)
  const config = { ...newTopicConfig(size.replicationFactor, image.cluster), ...configOf(wanted) }
  return { ...size, configs: configsOf(image, brokerId, config, size.replicationFactor) }
}

async function create(
  context: KafkaContext,
  topic: NewTopic,
  { validateOnly, timeoutMs }: Asked,
): Promise<Outcome> {
  const assignments = topic.assignments.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
  const fault = nameFault(topic.name) ?? configsFault(topic) ?? assignmentsFault({ ...topic, assignments })
  if (fault !== null) return fault

  const where =
    assignments.length === 0
      ? { ...sizeOf(context, topic), ...allowingOffline(context.broker.clusterView.image) }
      : { assignments: assignments.map(({ brokerIds }) => brokerIds) }
  const body = {
    topicName: topic.name,
    config: configOf(topic),
    ...where,
    ...(validateOnly ? { validateOnly } : {}),
  }
  return change(context, requestOf(routes.createTopic, { body }), timeoutMs)
}

function nameFault(name: string): Outcome | null {
  if (name === QUORUM_TOPIC)
    return refusal('INVALID_REQUEST', `${name} stands for the log of the controllers`)
  const fault = topicNameFault(name)
  return fault === null ? null : refusal('INVALID_TOPIC_EXCEPTION', fault)
}

function configsFault({ configs }: NewTopic): Outcome | null {
  for (const { name, value } of configs) {
    const checked = value === null ? { fault: `${name} has no value` } : checkTopicConfig(name, value)
    if ('fault' in checked) return refusal('INVALID_CONFIG', checked.fault)
  }
  return null
}

function assignmentsFault({ assignments, numPartitions, replicationFactor }: NewTopic): Outcome | null {
  if (assignments.length === 0) return null
  const partitions = assignments.length
  const replicas = assignments[0]!.brokerIds.length
  // Some clients send 0 for numbers that were left out.
  if (
    (numPartitions > 0 && numPartitions !== partitions) ||
    (replicationFactor > 0 && replicationFactor !== replicas)
  )
    return refusal(
      'INVALID_REQUEST',
      `${numPartitions} partitions of ${replicationFactor} replicas are given, and assignments for ${partitions} of ${replicas}; give -1 for both numbers`,
    )
  if (assignments.some(({ partitionIndex }, i) => partitionIndex !== i))
    return refusal('INVALID_REPLICA_ASSIGNMENT', 'assignments name each partition once, from 0 on')
  return replicasFault(assignments.map(({ brokerIds }) => brokerIds))
}

function configOf({ configs }: NewTopic): Record<string, string> {
  return Object.fromEntries(configs.map(({ name, value }) => [name, value!]))
}

function sizeOf({ broker }: KafkaContext, { numPartitions, replicationFactor, assignments }: NewTopic) {
  if (assignments.length > 0)
    return { numPartitions: assignments.length, replicationFactor: assignments[0]!.brokerIds.length }
  const usual = topicDefaults(broker.clusterView.image)
  return {
    numPartitions: numPartitions === USUAL ? usual.numPartitions : numPartitions,
    replicationFactor: replicationFactor === USUAL ? usual.replicationFactor : replicationFactor,
  }
}
