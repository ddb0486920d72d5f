import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { ApiError, RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  ACKNOWLEDGE_TYPES,
  RENEWS_FROM,
  type shareAcknowledge,
} from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { shareName } from '../../coordinators/groups/share/share-groups.ts'
import { SharePartitionLeader } from '../../share-groups/share-partition-leader.ts'
import { acknowledgeRanges, type Outcome } from '../../shares/acknowledgements.ts'
import { DONE, refusal } from '../admin/controller-change.ts'
import { NOT_LEADER, type SessionRequest, shareAt } from './session-request.ts'

type Acknowledgements = Pick<RequestOf<typeof shareAcknowledge>, 'topics' | 'isRenewAck'>
type Batch = Acknowledgements['topics'][number]['partitions'][number]['acknowledgementBatches'][number]

/** The acknowledgements for one partition. `share` is set if they were applied, or passed over: that counts only once it is committed. */
export type Applied = {
  readonly place: TopicIdPartition
  readonly error: ApiError
  readonly share?: SharePartitionLeader
}

const OUTCOMES: readonly Outcome[] = ACKNOWLEDGE_TYPES.map(type => ({ type }))
const RENEW = ACKNOWLEDGE_TYPES.indexOf('renew')
const NOT_COMMITTED = refusal(
  'REQUEST_TIMED_OUT',
  'the coordinator of the group has not stored the acknowledgements in time; they may still take effect',
)

export function hasAcknowledgements({ topics }: Pick<Acknowledgements, 'topics'>): boolean {
  return topics.some(({ partitions }) => partitions.some(one => one.acknowledgementBatches.length > 0))
}

/** Applies the acknowledgements of a request. They are not written yet, so that an acquisition can share their commit. */
export function applyAcknowledgements(
  request: SessionRequest,
  { topics, isRenewAck }: Acknowledgements,
): Promise<Applied[]> {
  const all = topics.flatMap(({ topicId, partitions }) =>
    partitions.map(one => ({
      place: { topicId, partition: one.partitionIndex },
      batches: one.acknowledgementBatches,
    })),
  )
  const applying = Array.from(Map.groupBy(all, ({ place }) => shareName(place)).values()).flatMap(same => {
    const batches = same.flatMap(one => one.batches)
    return batches.length === 0 ? [] : apply(request, same[0]!.place, batches, isRenewAck)
  })
  return Promise.all(applying)
}

async function apply(
  request: SessionRequest,
  place: TopicIdPartition,
  batches: readonly Batch[],
  isRenewAck: boolean,
): Promise<Applied> {
  const fault = batchesFault(batches, request.call.version, isRenewAck)
  if (fault !== null) return { place, error: refusal('INVALID_REQUEST', fault) }
  const share = await shareAt(request, place, false)
  if (!(share instanceof SharePartitionLeader)) return { place, error: share }
  if (!share.partition.rules.mayRenew && batches.some(one => one.acknowledgeTypes.includes(RENEW)))
    return {
      place,
      error: refusal('INVALID_RECORD_STATE', 'share.renew.acknowledge.enable of the group is false'),
    }

  const ranges = batches.map(({ firstOffset, lastOffset, acknowledgeTypes }) => ({
    first: firstOffset,
    last: lastOffset,
    outcomes: acknowledgeTypes.map(type => OUTCOMES[type]!),
  }))
  const lost = acknowledgeRanges(share.partition, request.session.holder, ranges, share.now)
  if (lost === null) return { place, error: DONE, share }
  // Locks may have ended on the way.
  share.changed()
  const why = `the member does not hold offset ${lost}: its lock has ended, or it never had one. No acknowledgement for this partition is applied`
  return { place, error: refusal('INVALID_RECORD_STATE', why) }
}

function batchesFault(batches: readonly Batch[], version: number, isRenewAck: boolean): string | null {
  const typeMax = version < RENEWS_FROM ? RENEW - 1 : RENEW
  let end = -1
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    const range = `the range ${firstOffset} to ${lastOffset}`
    if (firstOffset > lastOffset) return `${range} ends before it begins`
    if (firstOffset <= end) return `${range} does not lie behind offset ${end}; ranges must ascend`
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      return `${range} has ${types.length} types; expected one, or one for each offset`
    const odd = types.find(type => type < 0 || type > typeMax)
    if (odd !== undefined) return `${range} has the type ${odd}; expected 0 to ${typeMax}`
    if (!isRenewAck && types.includes(RENEW)) return `${range} renews locks, but IsRenewAck is false`
    end = lastOffset
  }
  return null
}

/** Resolves with the outcome of acknowledgements. `committing`: a commit of their share that has begun since. */
export async function outcomeOf({ error, share }: Applied, committing?: Promise<boolean>): Promise<ApiError> {
  if (share === undefined || (await (committing ?? share.commit()))) return error
  return share.isOurs ? NOT_COMMITTED : NOT_LEADER
}
