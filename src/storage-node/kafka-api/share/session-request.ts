import { onTopic } from 'dmq-wire/security/acl'
import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { NO_LEADER } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { shareName } from '../../coordinators/groups/share/share-groups.ts'
import type { NoShare, ShareLeaders } from '../../share-groups/share-leaders.ts'
import type { SharePartitionLeader } from '../../share-groups/share-partition-leader.ts'
import { refusal } from '../admin/controller-change.ts'
import type { KafkaCall } from '../handler.ts'
import { LeaderHints } from '../records/leader-hints.ts'
import { codeOf } from '../refusal.ts'
import { lacking } from '../rights.ts'
import type { ShareSession } from './share-sessions.ts'

/** What ShareFetch and ShareAcknowledge work with, once their session is found. */
export type SessionRequest = {
  readonly delivery: ShareLeaders
  readonly session: ShareSession
  readonly call: KafkaCall
}

/** Of a share partition that is being loaded. Clients know this error for acknowledgements only: a fetch waits instead. */
export const NOT_READY = refusal('COORDINATOR_NOT_AVAILABLE', 'the state of the group is not loaded yet')
export const NOT_LEADER = refusal('NOT_LEADER_OR_FOLLOWER', 'this broker does not lead the partition')
const NO_TOPIC = refusal('UNKNOWN_TOPIC_ID', 'no topic has this id')
const NO_PARTITION = refusal('UNKNOWN_TOPIC_OR_PARTITION', 'the topic has no such partition')
const NO_STATE = refusal(
  'UNKNOWN_TOPIC_OR_PARTITION',
  'the share group does not exist, or has not read this partition',
)

/** Returns why the caller cannot use a partition at any broker; null: it exists, and may be read. */
export function partitionFault(
  { delivery, call }: SessionRequest,
  { topicId, partition }: TopicIdPartition,
): ApiError | null {
  const topic = delivery.broker.clusterView.image.topicById(topicId)
  if (topic === undefined) return NO_TOPIC
  const refused = call.access.isJudged ? lacking(call.access, [onTopic('READ', topic.name)]) : null
  // The usual message would tell the name of the topic to one who has only its id.
  if (refused !== null) return { ...refused, errorMessage: 'the client lacks the right READ on the topic' }
  return topic.rows[partition] === undefined ? NO_PARTITION : null
}

/** {@link ShareLeaders.share}, for a caller with its rights. */
export async function shareAt(
  request: SessionRequest,
  place: TopicIdPartition,
  begins: boolean,
): Promise<SharePartitionLeader | ApiError> {
  const fault = partitionFault(request, place)
  if (fault !== null) return fault
  const { topicId, partition } = place
  const found = await request.delivery.share({ group: request.session.group, topicId, partition }, begins)
  return 'refused' in found ? errorOf(found) : found
}

function errorOf({ refused }: NoShare): ApiError {
  if (refused === 'notReady') return NOT_READY
  if (refused === 'unknownGroup' || refused === 'noState') return NO_STATE
  return refused === 'notLeader' ? NOT_LEADER : { errorCode: codeOf({ refused }), errorMessage: null }
}

/** The answers for the partitions of one request. */
export class PartitionAnswers<
  A extends { readonly errorCode: number; readonly acknowledgeErrorCode?: number },
> {
  readonly #blank: A
  readonly #answers = new Map<string, { readonly place: TopicIdPartition; readonly answer: A }>()

  constructor(blank: A) {
    this.#blank = blank
  }

  set(place: TopicIdPartition, fields: Partial<A>): void {
    const name = shareName(place)
    this.#answers.set(name, {
      place,
      answer: { ...(this.#answers.get(name)?.answer ?? this.#blank), ...fields },
    })
  }

  /** Returns them by topic, with the leaders of those that this broker does not lead (KIP-951). */
  withHints({ delivery, call }: SessionRequest) {
    const { image } = delivery.broker.clusterView
    const hints = new LeaderHints(image, call.client.listener)
    const byTopic = Map.groupBy(this.#answers.values(), ({ place }) => place.topicId)
    const responses = Array.from(byTopic, ([topicId, own]) => ({
      topicId,
      partitions: own.map(({ place: { partition }, answer }) => {
        const isMisled = [answer.errorCode, answer.acknowledgeErrorCode].includes(
          KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER,
        )
        const hint = isMisled
          ? { currentLeader: NO_LEADER, ...hints.of(image.topicById(topicId), partition) }
          : {}
        return { ...answer, partitionIndex: partition, ...hint }
      }),
    }))
    return { responses, nodeEndpoints: hints.endpoints.nodeEndpoints ?? [] }
  }
}
