import type { Image } from '../../../shared/metadata/image.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { refusal } from '../admin/controller-change.ts'

/** Kafka's limit: the length of a UUID. The id is stored with each lock. */
const MEMBER_ID_LENGTH_MAX = 36

/** Null: the ids are valid. */
export function idsFault(groupId: string | null, memberId: string | null): ApiError | null {
  if (!groupId) return refusal('INVALID_REQUEST', 'the group id is empty')
  if (memberId && memberId.length <= MEMBER_ID_LENGTH_MAX) return null
  return refusal(
    'INVALID_REQUEST',
    `the member id has ${memberId?.length ?? 0} characters; expected 1 to ${MEMBER_ID_LENGTH_MAX}`,
  )
}

/** Null: share consumers may have the jobs of this group. */
export function directFault({ cluster }: Image, groupId: string): ApiError | null {
  if (!shareRulesOf(cluster, groupId).isDirect) return null
  return refusal(
    'INVALID_REQUEST',
    `${groupId} is a direct queue, whose jobs only workers over HTTP can get. Choose another group id`,
  )
}
