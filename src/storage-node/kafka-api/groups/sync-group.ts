import { onGroup } from 'dmq-wire/security/acl'
import { syncGroup } from '../../../shared/protocol/kafka/apis/sync-group.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleSyncGroup = handler(
  syncGroup,
  { needs: ({ groupId }) => [onGroup('READ', groupId)] },
  async ({ groups }, request) => {
    const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
    if (groupId === '') return refused(KAFKA_ERRORS.INVALID_GROUP_ID)
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return refused(groupCodeOf(shard))

    const answer = await shard.sync(groupId, {
      memberId,
      instanceId,
      generation,
      protocolType: request.protocolType,
      protocol: request.protocolName,
      assignments: request.assignments.map(({ memberId, assignment }) => ({
        memberId,
        assignment: Buffer.from(assignment),
      })),
    })

    if (answer === null) return refused(KAFKA_ERRORS.NOT_COORDINATOR)
    const { error, protocolType, protocol: protocolName, assignment } = answer
    const errorCode = groupCodeOf(error)
    return { throttleTimeMs: 0, errorCode, protocolType, protocolName, assignment: Buffer.from(assignment) }
  },
)

function refused(errorCode: number) {
  return { throttleTimeMs: 0, errorCode, protocolType: null, protocolName: null, assignment: Buffer.alloc(0) }
}
