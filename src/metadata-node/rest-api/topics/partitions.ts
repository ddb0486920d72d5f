import { DmqError } from 'dmq-wire/base/errors'
import { TextParts } from '../../../shared/http/answer.ts'
import { renderPartition } from '../../../shared/protocol/rest/metadata-json.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { PartitionParams, PartitionView } from '../../../shared/protocol/rest/schemas.ts'
import { awaitFreshness, type Context, metadataEndpoint, notModified } from '../context.ts'
import { requireNoLimitedQueue } from '../queues/limits.ts'
import { writeOf } from '../write.ts'
import { topicText, unknownTopic } from './texts.ts'

export const handleCreatePartitions = metadataEndpoint(routes.createPartitions, async (context, call) => {
  const { name: topicName } = call.params
  const { topics } = context.controller.duties
  const { validateOnly, ...size } = call.body
  await requireNoLimitedQueue(context, topicName, size.numPartitions)
  await topics.createPartitions({ topicName, ...size }, validateOnly === true ? null : writeOf(context, call))
  return new TextParts(topicText(context.security.accessOf(call.caller), context.metadata.image, topicName))
})

export const handleDescribePartition = metadataEndpoint(routes.describePartition, async (context, call) => {
  await awaitFreshness(context, call.query)
  const view = partitionView(context, call.params)
  return notModified(context, call) ?? view
})

export const handleDescribeLeader = metadataEndpoint(routes.describeLeader, async (context, call) => {
  await awaitFreshness(context, call.query)
  const view = leaderView(context, call.params)
  return notModified(context, call) ?? view
})

function partitionView({ metadata }: Context, { name, id }: PartitionParams): PartitionView {
  const { image } = metadata
  const topic = image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  const { rows } = topic
  if (rows[id] !== undefined) return renderPartition(image, image.partition(rows[id]))
  throw new DmqError(
    'UNKNOWN_PARTITION',
    `topic ${name} has no partition ${id}; it has ${rows.length}, from 0 to ${rows.length - 1}`,
  )
}

function leaderView(context: Context, params: PartitionParams) {
  const { leader, leaderEpoch, replicas, elr } = partitionView(context, params)
  const broker = leader === null ? undefined : context.metadata.image.broker(leader)
  if (broker !== undefined)
    return { brokerId: broker.brokerId, host: broker.host, port: broker.port, leaderEpoch }
  const waits =
    elr.length > 0 ? `it can be led again by ${elr.join(' or ')}` : 'no replica that may lead is ONLINE'
  throw new DmqError(
    'LEADER_NOT_AVAILABLE',
    `partition ${params.name}-${params.id} has no leader: ${waits}`,
    { replicas, elr },
  )
}
