import { commandLine } from '../../../shared/base/command-line.ts'
import { supports, TOPICS_ARE_QUEUES } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { AnyApi, ApiError, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { refusal } from '../admin/controller-change.ts'
import { handler, type KafkaHandler } from '../handler.ts'

const TOO_EARLY = refusal(
  'UNSUPPORTED_VERSION',
  `share groups need metadata.version ${TOPICS_ARE_QUEUES}; run dmq features upgrade`,
)

/** Kafka's limit: the length of a UUID. The id is stored with each lock. */
const MEMBER_ID_LENGTH_MAX = 36

/** Makes the handler of an API of share groups. Below their level it refuses all, as a Kafka whose `share.version` is 0. */
export function shareHandler<A extends AnyApi>(...parts: Parameters<typeof handler<A>>): KafkaHandler<A> {
  const served = handler<A>(...parts)
  return {
    ...served,
    answer: (context, request, call) =>
      supports(context.broker.clusterView.image.cluster, TOPICS_ARE_QUEUES)
        ? served.answer(context, request, call)
        : (served.api.refuse(request, TOO_EARLY, call.version) as ResponseOf<A>),
  }
}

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
    `${groupId} is a direct queue, whose jobs only workers over HTTP can get. Choose another group id, or end direct delivery with: ${commandLine('queue create', [groupId], { '--no-direct': true })}`,
  )
}
