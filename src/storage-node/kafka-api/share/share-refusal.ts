import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { CreationError, ShareError } from '../../coordinators/groups/share/share-groups.ts'
import type { ShardError } from '../../coordinators/runtime/shards.ts'
import type { HeartbeatError } from '../../groups/share/share-group.ts'

type Reason = CreationError | ShareError | ShardError | HeartbeatError | 'NON_EMPTY_GROUP'

const MESSAGES: Readonly<Partial<Record<Reason, string>>> = {
  GROUP_ID_NOT_FOUND: 'there is no share group with this id. If a consumer group has it, choose another',
  GROUP_MAX_SIZE_REACHED: 'the group is full; raise group.share.max.size',
  NON_EMPTY_GROUP: 'the group has members; stop them first',
  POLICY_VIOLATION: 'the coordinator has no memory for more groups; delete those that nobody needs',
}

/** Says why a coordinator has not done something for a share group. */
export function shareRefusal(reason: Reason): ApiError {
  return { errorCode: KAFKA_ERRORS[reason], errorMessage: MESSAGES[reason] ?? null }
}
