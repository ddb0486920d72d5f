// Share groups, as the routes of groups show them. They commit no offsets, so the first record that each partition has not finished stands in.

import { isRedriveGroup } from '../../shared/metadata/share-config.ts'
import { hasSubscription } from '../../shared/metadata/subscriptions.ts'
import type { CoordinatedGroups } from '../../shared/protocol/rest/figure-schemas.ts'
import type { GroupAnswer } from '../../shared/protocol/rest/group-schemas.ts'
import type { GroupShard } from '../coordinators/groups/group-shard.ts'
import type { LoadedShareGroup } from '../coordinators/groups/share/share-groups.ts'
import { withNames } from '../kafka-api/groups/consumer-group-describe.ts'
import type { StorageContext } from './context.ts'

export const SHARE_PROTOCOL = 'share'

/** The coordinator also keeps the name of each queue as a share group, so that no consumer group can take it. */
export function shareGroupsIn({ node }: StorageContext, { shares }: GroupShard): LoadedShareGroup[] {
  return [...shares.groups].filter(({ id }) => !hasSubscription(node.image, id) && !isRedriveGroup(id))
}

export async function describeShareGroup(
  context: StorageContext,
  group: LoadedShareGroup,
): Promise<GroupAnswer> {
  const { groups } = context.coordinators
  const members = Array.from(group.members, ([memberId, { clientId, clientHost }]) => ({
    memberId,
    instanceId: null,
    clientId,
    host: clientHost,
    isAwaited: false,
    assignment: withNames(group.assignmentOf(memberId, groups.topics), groups).topicPartitions.map(one => ({
      topic: one.topicName,
      partitions: [...one.partitions],
    })),
  }))
  const partitions = await context.jobs.groups.partitionsOf(group)
  return {
    groupId: group.id,
    state: group.state,
    protocolType: SHARE_PROTOCOL,
    protocol: '',
    generation: group.epoch,
    coordinator: context.node.brokerId,
    members,
    offsets: partitions.flatMap(({ topic, partition, start }) =>
      start === null ? [] : { topic, partition, offset: start, metadata: '', committedAt: 0 },
    ),
    share: { partitions },
  }
}

export function figuresOfShareGroup(
  { node }: StorageContext,
  { id, state, members, shares }: LoadedShareGroup,
): CoordinatedGroups['groups'][number] {
  const offsets = [...shares.values()].flatMap(({ key: { topicId, partition }, state: own }) => {
    const topic = node.image.topicById(topicId)?.name
    const { start: offset, progress, jobs } = own
    return topic === undefined
      ? []
      : { topic, partition, offset, done: progress.nextOffset - offset - jobs.size }
  })
  const topics = [...new Set(offsets.map(({ topic }) => topic))].sort()
  return { groupId: id, state, members: members.size, topics, committedAt: null, offsets }
}
