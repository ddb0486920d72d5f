import { onGroup } from 'dmq-wire/security/acl'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import { describeGroups, GROUPS_MUST_BE_FROM } from '../../../shared/protocol/kafka/apis/describe-groups.ts'
import { NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { Group } from '../../groups/classic/group.ts'
import { protocolOf } from '../../groups/classic/member.ts'
import { handler } from '../handler.ts'
import { refuseRepeats } from '../repeats.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleDescribeGroups = handler(
  describeGroups,
  { each: 'groups', need: groupId => onGroup('DESCRIBE', groupId), answeredIn: 'groups', refusedFirst: true },
  async ({ groups, broker }, request, { version, access }) => {
    refuseRepeats(request.groups)

    const found = request.groups.map(async groupId => {
      const authorizedOperations = request.includeAuthorizedOperations
        ? access.operationsOn('GROUP', groupId)
        : NO_OPERATIONS
      const shard = await groups.shardOf(groupId)
      if (typeof shard === 'string') return noClassicGroup(groupId, groupCodeOf(shard), '')
      const kept = shard.group(groupId)
      if (kept?.group instanceof Group) return { ...described(groupId, kept.group), authorizedOperations }
      // Kafka's tools show the lag only of a group that exists.
      if (hasSubscription(broker.clusterView.image, groupId))
        return {
          ...noClassicGroup(groupId, KAFKA_ERRORS.NONE, 'Empty'),
          protocolType: 'consumer',
          authorizedOperations,
        }
      // Groups of KIP-848 are described by another request, which clients send after this one.
      const errorCode = version < GROUPS_MUST_BE_FROM ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.GROUP_ID_NOT_FOUND
      return {
        ...noClassicGroup(groupId, errorCode, 'Dead'),
        ...(errorCode === KAFKA_ERRORS.NONE ? { authorizedOperations } : {}),
      }
    })
    return { throttleTimeMs: 0, groups: await Promise.all(found) }
  },
)

function noClassicGroup(groupId: string, errorCode: number, groupState: string) {
  const empty = { errorMessage: null, protocolType: '', protocolData: '', members: [] }
  return { groupId, errorCode, groupState, ...empty, authorizedOperations: NO_OPERATIONS }
}

/** Describes a group. The metadata of its members is shown only while it is stable. */
function described(id: string, group: Group) {
  const isStable = group.state === 'Stable'
  const none = Buffer.alloc(0)
  return {
    ...noClassicGroup(id, KAFKA_ERRORS.NONE, group.state),
    protocolType: group.protocolType,
    protocolData: isStable ? group.protocol : '',
    members: Array.from(group.members, ({ id: memberId, details, assignment }) => ({
      memberId,
      groupInstanceId: details.instanceId,
      clientId: details.clientId,
      clientHost: `/${details.clientHost}`,
      memberMetadata: isStable ? Buffer.from(protocolOf(details.protocols, group.protocol)) : none,
      memberAssignment: Buffer.from(assignment),
    })),
  }
}
