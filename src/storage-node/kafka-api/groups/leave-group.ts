import { onGroup } from 'dmq-wire/security/acl'
import { LEAVES_IN_LISTS_FROM, leaveGroup } from '../../../shared/protocol/kafka/apis/leave-group.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleLeaveGroup = handler(
  leaveGroup,
  { needs: ({ groupId }) => [onGroup('READ', groupId)] },
  async ({ groups }, request, { version }) => {
    const { groupId } = request
    const isOne = version < LEAVES_IN_LISTS_FROM
    const wanted = isOne
      ? [{ memberId: request.memberId, groupInstanceId: null, reason: null }]
      : request.members
    if (groupId === '') return refused(KAFKA_ERRORS.INVALID_GROUP_ID)
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return refused(groupCodeOf(shard))
    const members = wanted.map(({ memberId, groupInstanceId, reason }) => {
      const error = shard.leave(groupId, { memberId, instanceId: groupInstanceId, reason })
      return { memberId, groupInstanceId, errorCode: groupCodeOf(error) }
    })
    return { throttleTimeMs: 0, errorCode: isOne ? members[0]!.errorCode : groupCodeOf(null), members }
  },
)

function refused(errorCode: number) {
  return { throttleTimeMs: 0, errorCode, members: [] }
}
