import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { consumerGroupDescribe } from '../../../shared/protocol/kafka/apis/consumer-group-describe.ts'
import { NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import { wireListOf } from '../../coordinators/groups/stored-consumer-groups.ts'
import { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ConsumerMember } from '../../groups/consumer/consumer-member.ts'
import type { Partitions } from '../../groups/consumer/partitions.ts'
import { joined } from '../../groups/consumer/partitions.ts'
import { handler } from '../handler.ts'
import { refuseRepeats } from '../repeats.ts'
import { type Guard, guardItems } from '../rights.ts'
import { groupCodeOf } from './group-refusal.ts'

/** A group is shown only to a caller that may describe all topics that are assigned in it. */
const guard: Guard<typeof consumerGroupDescribe> = async (request, guarding) => {
  const answer = await guardItems(request, guarding, {
    each: 'groupIds',
    need: groupId => onGroup('DESCRIBE', groupId),
    answeredIn: 'groups',
    refusedFirst: true,
  })
  const shown = answer.groups.map(group => {
    const assigned = group.members.flatMap(member => [
      ...member.assignment.topicPartitions,
      ...member.targetAssignment.topicPartitions,
    ])
    const isShown = [...new Set(assigned.map(({ topicName }) => topicName))].every(name =>
      guarding.access.may(onTopic('DESCRIBE', name)),
    )
    return isShown ? group : noConsumerGroup(group.groupId, KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
  })
  return { ...answer, groups: shown }
}

export const handleConsumerGroupDescribe = handler(
  consumerGroupDescribe,
  guard,
  async ({ groups }, request, { access }) => {
    refuseRepeats(request.groupIds)

    const found = request.groupIds.map(async groupId => {
      const authorizedOperations = request.includeAuthorizedOperations
        ? access.operationsOn('GROUP', groupId)
        : NO_OPERATIONS
      if (groupId === '') return noConsumerGroup(groupId, KAFKA_ERRORS.INVALID_GROUP_ID)
      const shard = await groups.shardOf(groupId)
      if (typeof shard === 'string') return noConsumerGroup(groupId, groupCodeOf(shard))
      const group = shard.group(groupId)?.group
      // Clients then ask again with the request for groups of the classic protocol.
      if (!(group instanceof ConsumerGroup)) return noConsumerGroup(groupId, KAFKA_ERRORS.GROUP_ID_NOT_FOUND)
      return { ...described(groupId, group, groups), authorizedOperations }
    })
    return { throttleTimeMs: 0, groups: await Promise.all(found) }
  },
)

function noConsumerGroup(groupId: string, errorCode: number) {
  const empty = { errorMessage: null, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '' }
  return { groupId, errorCode, ...empty, members: [], authorizedOperations: NO_OPERATIONS }
}

function described(groupId: string, group: ConsumerGroup, groups: GroupCoordinator) {
  const { state: groupState, epoch, assignor: assignorName } = group
  return {
    ...noConsumerGroup(groupId, KAFKA_ERRORS.NONE),
    groupState,
    groupEpoch: epoch,
    assignmentEpoch: epoch,
    assignorName,
    members: Array.from(group.members, member => memberOf(member, groups)),
  }
}

const CLASSIC = 0
const CONSUMER = 1

function memberOf(
  { id: memberId, details, holding, target }: Readonly<ConsumerMember>,
  groups: GroupCoordinator,
) {
  const { instanceId, rackId, clientId, clientHost, topicNames, pattern, classic } = details
  return {
    memberId,
    instanceId,
    rackId,
    clientId,
    clientHost: `/${clientHost}`,
    memberEpoch: holding.epoch,
    subscribedTopicNames: topicNames,
    subscribedTopicRegex: pattern ?? '',
    // A member reads a partition until it says that it has given it up.
    assignment: withNames(joined(holding.assigned, holding.revoking), groups),
    targetAssignment: withNames(target, groups),
    memberType: classic === null ? CONSUMER : CLASSIC,
  }
}

/** Adds the names of topics. Deleted topics have none any more, and are left out. */
export function withNames(partitions: Partitions, { topics }: GroupCoordinator) {
  const topicPartitions = wireListOf(partitions).flatMap(each => {
    const topicName = topics.nameOf(each.topicId)
    return topicName === undefined ? [] : [{ ...each, topicName }]
  })
  return { topicPartitions }
}
