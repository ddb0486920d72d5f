import { onGroup, onTopic } from 'dmq-wire/security/acl'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { describedShareGroup, shareGroupDescribe } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import type { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import type { LoadedShareGroup } from '../../coordinators/groups/share/share-groups.ts'
import { refusal } from '../admin/controller-change.ts'
import { withNames } from '../groups/consumer-group-describe.ts'
import { handler } from '../handler.ts'
import { refuseRepeats } from '../repeats.ts'
import { type Guard, guardItems, lacking } from '../rights.ts'
import { shareRefusal } from './share-refusal.ts'

/** Kafka's name for its only assignor. */
const ASSIGNOR = 'simple'

/** A group is shown only to a caller that may describe all topics that are assigned in it. */
const guard: Guard<typeof shareGroupDescribe> = async (request, guarding) => {
  const answer = await guardItems(request, guarding, {
    each: 'groupIds',
    need: groupId => onGroup('DESCRIBE', groupId),
    answeredIn: 'groups',
    refusedFirst: true,
  })
  const shown = answer.groups.map(group => {
    const assigned = group.members.flatMap(({ assignment }) => assignment.topicPartitions)
    const needs = Array.from(new Set(assigned.map(one => one.topicName)), name => onTopic('DESCRIBE', name))
    // The usual message would name the topic.
    return lacking(guarding.access, needs) === null
      ? group
      : failed(
          group.groupId,
          refusal('TOPIC_AUTHORIZATION_FAILED', 'the client may not describe all topics of the group'),
        )
  })
  return { ...answer, groups: shown }
}

export const handleShareGroupDescribe = handler(
  shareGroupDescribe,
  guard,
  async ({ groups }, { groupIds, includeAuthorizedOperations }, { access }) => {
    refuseRepeats(groupIds)

    const found = groupIds.map(async groupId => {
      if (groupId === '') return failed(groupId, refusal('INVALID_GROUP_ID', 'the group id is empty'))
      const shard = await groups.shardOf(groupId)
      if (typeof shard === 'string') return failed(groupId, shareRefusal(shard))
      const group = shard.shares.group(groupId)
      if (group === undefined) return failed(groupId, shareRefusal('GROUP_ID_NOT_FOUND'))
      const authorizedOperations = includeAuthorizedOperations
        ? access.operationsOn('GROUP', groupId)
        : NO_OPERATIONS
      const answer = { ...described(group, groups), authorizedOperations }
      const error = await shard.shares.committed()
      return error === null ? answer : failed(groupId, shareRefusal(error))
    })
    return { throttleTimeMs: 0, groups: await Promise.all(found) }
  },
)

function failed(groupId: string, error: ApiError): typeof describedShareGroup {
  return { ...describedShareGroup, groupId, ...error }
}

function described(group: LoadedShareGroup, groups: GroupCoordinator): typeof describedShareGroup {
  return {
    ...describedShareGroup,
    groupId: group.id,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.epoch,
    assignorName: ASSIGNOR,
    members: Array.from(group.members, ([memberId, member]) => ({
      memberId,
      rackId: member.rackId,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: `/${member.clientHost}`,
      subscribedTopicNames: member.subscribedTopicNames,
      assignment: withNames(group.assignmentOf(memberId, groups.topics), groups),
    })),
  }
}
