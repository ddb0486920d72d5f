import { DmqError, type ErrorCode } from 'dmq-wire/base/errors'
import { nameIn } from 'dmq-wire/rest/named-path'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { Answer } from '../../../shared/http/answer.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { GroupAnswer, GroupRow } from '../../../shared/protocol/rest/group-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleGroup } from '../../../shared/rest/rights/visible.ts'
import type { CoordinatorError, GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import type { GroupShard } from '../../coordinators/groups/group-shard.ts'
import type { GroupAndOffsets } from '../../coordinators/groups/loaded-group.ts'
import type { CreationError, ShareReset } from '../../coordinators/groups/share/share-groups.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { describeShareGroup, SHARE_PROTOCOL, shareGroupsIn } from '../share-groups.ts'

export const handleListCoordinatedGroups = storageEndpoint(routes.listCoordinatedGroups, async context => {
  const coordinated = context.coordinators.groups
  const shards = await coordinated.shards()
  if (shards === null) throw unavailable('groups are being loaded')
  const coordinator = context.node.brokerId
  const groups = shards.flatMap(shard =>
    Array.from(shard.groups, (kept): GroupRow => {
      const { state, protocolType, members } = coordinated.view(kept)
      return { groupId: kept.id, state, protocolType, members: members.length, coordinator }
    }),
  )
  const shareGroups = shards
    .flatMap(shard => shareGroupsIn(context, shard))
    .map(({ id, state, members }) => ({
      groupId: id,
      state,
      protocolType: SHARE_PROTOCOL,
      members: members.size,
      coordinator,
    }))
  return { groups: [...groups, ...shareGroups] }
})

export const handleDescribeCoordinatedGroup = storageEndpoint(
  routes.describeCoordinatedGroup,
  async (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const shard = await shardOf(context, groupId)
    const shareGroup = shard.shares.group(groupId)
    const group = shareGroup
      ? await describeShareGroup(context, shareGroup)
      : described(groupIn(shard, groupId), context.coordinators.groups, context.node.brokerId)
    return visibleGroup(context.security.accessOf(caller), group)
  },
)

export const handleCommitForGroup = storageEndpoint(
  routes.commitForGroup,
  async (context, { params, query, body }) => {
    const groupId = nameIn(params.groupId, query)
    const { groups } = context.coordinators
    if (groups.partitionOf(groupId) === undefined) await groups.createTopic()
    const shard = await shardOf(context, groupId)
    refuseMembers(shard, groupId)
    const { image } = context.node
    if (shard.shares.group(groupId) !== undefined) {
      check(
        await shard.shares.reset(
          groupId,
          body.offsets.map(one => shareResetOf(image, one)),
        ),
      )
      return new Answer(204)
    }
    const time = context.clock.epoch()
    const offsets = body.offsets.map(each => {
      const topicId = image.topic(each.topic)?.id ?? null
      return { ...each, leaderEpoch: -1, metadata: '', time, topicId }
    })
    const error = await shard.commit(groupId, { memberId: '', instanceId: null, generation: -1 }, offsets)
    if (error === 'POLICY_VIOLATION')
      throw new DmqError(
        'INVALID_REQUEST',
        `group ${groupId} cannot be created, because its coordinator has as many groups as it may. Delete groups that nobody needs, or give the node more --memory`,
      )
    check(error)
    return new Answer(204)
  },
)

export const handleDeleteCoordinatedGroup = storageEndpoint(
  routes.deleteCoordinatedGroup,
  async (context, { params, query }) => {
    const groupId = nameIn(params.groupId, query)
    const shard = await shardOf(context, groupId)
    refuseMembers(shard, groupId)
    check(
      await (shard.shares.group(groupId)
        ? shard.shares.delete(groupId)
        : shard.delete(groupIn(shard, groupId).id)),
    )
    return new Answer(204)
  },
)

function groupIn(shard: GroupShard, groupId: string): GroupAndOffsets {
  const kept = shard.group(groupId)
  if (kept === undefined) throw new DmqError('UNKNOWN_GROUP', `there is no consumer group ${groupId}`)
  return kept
}

function shareResetOf(
  image: Image,
  { topic: name, partition, offset }: TopicPartition & { readonly offset: number },
): ShareReset {
  const topic = image.topic(name)
  const row = topic?.rows[partition]
  if (topic === undefined || row === undefined)
    throw unavailable(`the coordinator does not know ${name}-${partition} yet`)
  return { topicId: topic.id, partition, next: offset, leaderEpoch: image.partition(row).leaderEpoch }
}

/** Throws if the id is that of a queue. */
async function shardOf(context: StorageContext, groupId: string): Promise<GroupShard> {
  const shard = await context.coordinators.groups.shardOf(groupId)
  if (typeof shard === 'string') throw unavailable(`this node cannot tell of group ${groupId}: ${shard}`)
  if (shard.group(groupId) !== undefined || !hasSubscription(context.node.image, groupId)) return shard
  throw new DmqError(
    'UNKNOWN_GROUP',
    `${groupId} is a queue, and no consumer group. dmq queue describes, purges and deletes it`,
    { isQueue: true },
  )
}

function refuseMembers(shard: GroupShard, id: string): void {
  const members = [
    ...Array.from(shard.group(id)?.group.members ?? [], (member: { readonly id: string }) => member.id),
    ...(shard.shares.group(id)?.members.keys() ?? []),
  ]
  if (members.length === 0 && (shard.group(id)?.group.state ?? 'Empty') === 'Empty') return
  throw new DmqError(
    'GROUP_NOT_EMPTY',
    `group ${id} has members, which would go on as before: stop them first`,
    { members },
  )
}

function check(error: CoordinatorError | CreationError | null): void {
  if (error !== null) throw unavailable(`it could not be kept: ${error}`)
}

function unavailable(message: string): DmqError {
  const code: ErrorCode = 'COORDINATOR_NOT_AVAILABLE'
  return new DmqError(code, message)
}

function described(kept: GroupAndOffsets, groups: GroupCoordinator, coordinator: number): GroupAnswer {
  const { type: _, members, ...group } = groups.view(kept)
  return {
    ...group,
    groupId: kept.id,
    coordinator,
    members: members.map(
      ({ id: memberId, clientHost: host, topics: _, generation: __, assignment, ...member }) => ({
        ...member,
        memberId,
        host,
        assignment: assignment.map(each => ({ ...each, partitions: [...each.partitions] })),
      }),
    ),
    offsets: groups.offsetsOf(kept).map(({ topic, partition, offset, metadata, time }) => ({
      topic,
      partition,
      offset,
      metadata,
      committedAt: time,
    })),
  }
}
