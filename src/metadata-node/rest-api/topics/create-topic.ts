import { DmqError } from 'dmq-wire/base/errors'
import { Answer, TextParts } from '../../../shared/http/answer.ts'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { TIERED } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CreateTopicBody } from '../../../shared/protocol/rest/schemas.ts'
import { AUDIT_TOPIC } from '../../../shared/security/audit-event.ts'
import type { TopicRequest } from '../../controller/topics.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { checkBuckets } from './bucket.ts'
import { topicText } from './texts.ts'
import { configOf } from './update-topic.ts'

export const handleCreateTopic = metadataEndpoint(routes.createTopic, async (context, call) => {
  const topic = topicRequest(call.body)
  const { topics } = context.controller.duties
  if (topic.topicName === AUDIT_TOPIC && call.caller.node?.kind !== 'storage')
    throw new DmqError('INTERNAL_TOPIC', `${AUDIT_TOPIC} is the audit log, which storage nodes create`)
  if (TIERED in topic.config)
    await checkBuckets(context, topic.topicName, topic.config, call.body.validateOnly === true)
  if (call.body.validateOnly === true) {
    await topics.create(topic, null)
    return { valid: true }
  }
  await topics.create(topic, writeOf(context, call))

  const { image } = context.metadata
  // The topic was created, and deleted before this look or before the request was repeated.
  if (image.topic(topic.topicName) === undefined)
    throw new DmqError('UNKNOWN_TOPIC', `topic ${topic.topicName} was created, and has been deleted since`)
  return new Answer(
    201,
    new TextParts(topicText(context.security.accessOf(call.caller), image, topic.topicName)),
  )
})

export function topicRequest({
  topicName,
  numPartitions,
  replicationFactor,
  allowOffline,
  assignments,
  config,
}: Omit<CreateTopicBody, 'validateOnly'>): TopicRequest {
  const fault = topicNameFault(topicName)
  if (fault !== null) throw new DmqError('INVALID_TOPIC', fault)

  const base = { topicName, config: configOf(config ?? {}) as Record<string, string> }
  if (assignments !== undefined) {
    if (numPartitions === undefined && replicationFactor === undefined) return { ...base, assignments }
    throw new DmqError(
      'INVALID_REQUEST',
      'assignments already says how many partitions and replicas there are; leave out numPartitions and replicationFactor',
    )
  }

  return { ...base, numPartitions, replicationFactor, allowOffline }
}
