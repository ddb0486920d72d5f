import { DmqError, type ErrorCode } from '../../../shared/base/errors.ts'
import { Answer } from '../../../shared/http/answer.ts'
import type { GroupAnswer, GroupRow } from '../../../shared/protocol/rest/group-schemas.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleGroup } from '../../../shared/rest/rights/visible.ts'
import type { CoordinatorError, GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import type { GroupShard } from '../../coordinators/groups/group-shard.ts'
import type { KeptGroup } from '../../coordinators/groups/kept-group.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'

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
  return { groups }
})

export const handleDescribeCoordinatedGroup = storageEndpoint(
  routes.describeCoordinatedGroup,
  async (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const { kept } = await found(context, groupId)
    const group = described(kept, context.coordinators.groups, context.node.brokerId)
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
    const kept = shard.group(groupId)
    if (kept !== undefined) refuseMembers(kept)
    const { image } = context.node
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
    const { shard, kept } = await found(context, groupId)
    refuseMembers(kept)
    check(await shard.delete(groupId))
    return new Answer(204)
  },
)

async function found(
  context: StorageContext,
  groupId: string,
): Promise<{ readonly shard: GroupShard; readonly kept: KeptGroup }> {
  const shard = await shardOf(context, groupId)
  const kept = shard.group(groupId)
  if (kept === undefined) throw new DmqError('UNKNOWN_GROUP', `there is no consumer group ${groupId}`)
  return { shard, kept }
}

/** Throws if the id is that of a queue. */
async function shardOf(context: StorageContext, groupId: string): Promise<GroupShard> {
  const shard = await context.coordinators.groups.shardOf(groupId)
  if (typeof shard === 'string') throw unavailable(`this node cannot tell of group ${groupId}: ${shard}`)
  if (shard.group(groupId) !== undefined || shard.shares.group(groupId) === undefined) return shard
  throw new DmqError(
    'UNKNOWN_GROUP',
    `${groupId} is a queue (a share group), and no consumer group. dmq queue describes, purges and deletes it`,
    { isQueue: true },
  )
}

function refuseMembers({ id, group }: KeptGroup): void {
  if (group.state === 'Empty') return
  const members = [...group.members].map(({ id }) => id)
  throw new DmqError(
    'GROUP_NOT_EMPTY',
    `group ${id} has members, which would go on as before: stop them first`,
    { members },
  )
}

function check(error: CoordinatorError | null): void {
  if (error !== null) throw unavailable(`it could not be kept: ${error}`)
}

function unavailable(message: string): DmqError {
  const code: ErrorCode = 'COORDINATOR_NOT_AVAILABLE'
  return new DmqError(code, message)
}

function described(kept: KeptGroup, groups: GroupCoordinator, coordinator: number): GroupAnswer {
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
