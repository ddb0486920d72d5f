import { onGroup, onTopic } from 'dmq-wire/security/acl'
import type { Image } from '../../../shared/metadata/image.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
} from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import type { Access } from '../../../shared/security/access.ts'
import type { ShareGroups, ShareReset } from '../../coordinators/groups/share/share-groups.ts'
import { DONE, refusal } from '../admin/controller-change.ts'
import type { KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'
import { refuseRepeatedPartitions, refuseRepeats } from '../repeats.ts'
import { lacking } from '../rights.ts'
import { shareRefusal } from './share-refusal.ts'

/** AlterShareGroupOffsets, version 0. It makes the group if there is none. Each topic needs READ. */
export const handleAlterShareGroupOffsets = handler(
  alterShareGroupOffsets,
  { needs: ({ groupId }) => [onGroup('READ', groupId)] },
  async (context, request, { access, version }) => {
    const { groupId, topics } = request
    refuseRepeatedPartitions(
      topics.map(({ topicName: name, partitions }) => ({ name, partitions })),
      ({ partitions }) => partitions.map(one => one.partitionIndex),
    )

    const { image } = context.broker.clusterView
    const resets: ShareReset[] = []
    const responses = topics.map(({ topicName, partitions }) => {
      const topic = readableTopic(image, access, topicName)
      const answers = partitions.map(({ partitionIndex, startOffset }) => {
        const reset = 'errorCode' in topic ? topic : resetOf(image, topic, partitionIndex, startOffset)
        if ('errorCode' in reset) return { partitionIndex, ...reset }
        resets.push(reset)
        return { partitionIndex, ...DONE }
      })
      return { topicName, topicId: 'errorCode' in topic ? NO_UUID : topic.id, partitions: answers }
    })

    const error = await whileEmpty(context, groupId, shares => shares.reset(groupId, resets))
    return error === null
      ? { throttleTimeMs: 0, ...DONE, responses }
      : alterShareGroupOffsets.refuse(request, error, version)
  },
)

/** DeleteShareGroupOffsets, version 0. Each topic needs READ. */
export const handleDeleteShareGroupOffsets = handler(
  deleteShareGroupOffsets,
  { needs: ({ groupId }) => [onGroup('DELETE', groupId)] },
  async (context, request, { access, version }) => {
    const { groupId } = request
    const names = request.topics.map(({ topicName }) => topicName)
    refuseRepeats(names)

    const topics = names.map(name => readableTopic(context.broker.clusterView.image, access, name))
    const read = new Set<string>()
    const error = await whileEmpty(context, groupId, async shares => {
      const group = shares.group(groupId)
      if (group === undefined) return 'GROUP_ID_NOT_FOUND'
      for (const { key } of group.shares.values()) read.add(key.topicId)
      return shares.forget(groupId, new Set(topics.flatMap(topic => ('id' in topic ? topic.id : []))))
    })
    if (error !== null) return deleteShareGroupOffsets.refuse(request, error, version)

    const responses = topics.map((topic, i) => {
      const topicName = names[i]!
      if ('errorCode' in topic) return { topicName, topicId: NO_UUID, ...topic }
      const unread = refusal('UNKNOWN_TOPIC_OR_PARTITION', `the group has no offsets in ${topicName}`)
      return read.has(topic.id)
        ? { topicName, topicId: topic.id, ...DONE }
        : { topicName, topicId: NO_UUID, ...unread }
    })
    return { throttleTimeMs: 0, ...DONE, responses }
  },
)

function readableTopic(image: Image, access: Access, name: string): Topic | ApiError {
  return (
    lacking(access, [onTopic('READ', name)]) ??
    image.topic(name) ??
    refusal('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
  )
}

function resetOf(image: Image, topic: Topic, partition: number, next: number): ShareReset | ApiError {
  const row = topic.rows[partition]
  if (row === undefined)
    return refusal('UNKNOWN_TOPIC_OR_PARTITION', `${topic.name} has no partition ${partition}`)
  if (next < 0) return refusal('INVALID_REQUEST', `the start offset is ${next}; expected 0 or more`)
  return { topicId: topic.id, partition, next, leaderEpoch: image.partition(row).leaderEpoch }
}

/** Changes a group unless it has members. Null: that is done. */
async function whileEmpty(
  { groups, broker }: KafkaContext,
  groupId: string,
  change: (shares: ShareGroups) => ReturnType<ShareGroups['reset']>,
): Promise<ApiError | null> {
  if (groupId === '') return refusal('INVALID_GROUP_ID', 'the group id is empty')
  if (hasSubscription(broker.clusterView.image, groupId))
    return refusal(
      'INVALID_REQUEST',
      `${groupId} is a queue with a cursor of its own. Use dmq queue replay, or dmq queue purge`,
    )
  const shard = await groups.shardOf(groupId)
  if (typeof shard === 'string') return shareRefusal(shard)
  const error =
    shard.shares.group(groupId)?.state === 'Stable' ? 'NON_EMPTY_GROUP' : await change(shard.shares)
  return error === null ? null : shareRefusal(error)
}
