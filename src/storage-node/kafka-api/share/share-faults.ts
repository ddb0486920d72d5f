import type { Image } from '../../../shared/metadata/image.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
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

/** Null: share consumers may join a group of this name. */
export function queueFault(image: Image, groupId: string): ApiError | null {
  if (!hasSubscription(image, groupId)) return null
  return refusal(
    'INVALID_REQUEST',
    `${groupId} is a queue, whose jobs only its workers can get. To read its topic, choose another group id`,
  )
}
