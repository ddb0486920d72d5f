import { createTopics } from '../../../protocol/kafka/apis/create-topics.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../protocol/kafka/fields.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { change, isRepeated, type Outcome, REPEATED } from './controller-change.ts'
import { configsOf } from './describe-configs.ts'
import { topicDefaults } from './topic-defaults.ts'

type NewTopic = {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly assignments: readonly { readonly partitionIndex: number; readonly brokerIds: readonly number[] }[]
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

export const handleCreateTopics = handler(createTopics, async (context, { topics, validateOnly }) => {
  const isTwice = isRepeated(topics, ({ name }) => name)
  const outcomes = topics.map(topic => (isTwice(topic) ? REPEATED : created(context, topic, validateOnly)))
  const done = await Promise.all(outcomes)

  const { image } = context.broker.place
  return {
    throttleTimeMs: 0,
    topics: topics.map(({ name }, i) => {
      const topic = done[i]!.errorCode === 0 ? image.topic(name) : undefined
      return {
        name,
        ...done[i]!,
        topicConfigErrorCode: 0,
        configs: topic === undefined ? [] : configsOf(image, topic.config),
        topicId: topic?.id ?? NO_UUID,
        numPartitions: topic?.rows.length ?? -1,
        replicationFactor: topic?.replicationFactor ?? -1,
      }
    }),
  }
})

const WITH_HOLES: Outcome = {
  errorCode: KAFKA_ERRORS.INVALID_REPLICA_ASSIGNMENT,
  errorMessage: 'assignments name each partition once, from 0 on',
}

function withoutValue(name: string): Outcome {
  return { errorCode: KAFKA_ERRORS.INVALID_CONFIG, errorMessage: `${name} has no value` }
}

function created(context: KafkaContext, topic: NewTopic, validateOnly: boolean): Promise<Outcome> {
  const { name: topicName, configs } = topic
  const assignments = topic.assignments.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
  if (assignments.some(({ partitionIndex }, i) => partitionIndex !== i)) return Promise.resolve(WITH_HOLES)
  const empty = configs.find(({ value }) => value === null)
  if (empty !== undefined) return Promise.resolve(withoutValue(empty.name))

  const config = Object.fromEntries(configs.map(({ name, value }) => [name, value]))
  const where =
    assignments.length === 0
      ? sizeOf(context, topic)
      : { assignments: assignments.map(({ brokerIds }) => brokerIds) }
  return change(context, {
    method: 'POST',
    path: '/topics',
    body: { topicName, config, ...where, ...(validateOnly ? { validateOnly } : {}) },
  })
}

function sizeOf({ broker }: KafkaContext, { numPartitions, replicationFactor }: NewTopic) {
  const usual = topicDefaults(broker.place.image)
  return {
    numPartitions: numPartitions === -1 ? usual.numPartitions : numPartitions,
    replicationFactor: replicationFactor === -1 ? usual.replicationFactor : replicationFactor,
  }
}
