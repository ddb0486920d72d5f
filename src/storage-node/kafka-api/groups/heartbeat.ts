import { onGroup } from 'dmq-wire/security/acl'
import { groupHeartbeat } from '../../../shared/protocol/kafka/apis/group-heartbeat.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleHeartbeat = handler(
  groupHeartbeat,
  { needs: ({ groupId }) => [onGroup('READ', groupId)] },
  ({ groups }, request) => {
    const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
    if (groupId === '') return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.INVALID_GROUP_ID }
    const shard = groups.shardNow(groupId)
    if (typeof shard === 'string') return { throttleTimeMs: 0, errorCode: groupCodeOf(shard) }
    // All members count as alive while groups are being loaded.
    const error = shard.log.isLoaded ? shard.heartbeat(groupId, { memberId, instanceId, generation }) : null
    return { throttleTimeMs: 0, errorCode: groupCodeOf(error) }
  },
)
