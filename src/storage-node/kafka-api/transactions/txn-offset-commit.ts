import { onGroup, onTransaction } from 'dmq-wire/security/acl'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  OFFSETS_ADD_PARTITION_FROM,
  txnOffsetCommit,
} from '../../../shared/protocol/kafka/apis/txn-offset-commit.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { CheckedOffsets } from '../groups/committed-topics.ts'
import { checkOffsets, commitGuard } from '../groups/committed-topics.ts'
import { commitCodeOf, groupCodeOf } from '../groups/group-refusal.ts'
import type { KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'

/** Producers know TRANSACTION_ABORTABLE from this version on. */
const ABORTS_FROM = 4
const KNOWS_GROUP_ERRORS_FROM = 6

const guard = commitGuard<typeof txnOffsetCommit>(({ transactionalId, groupId }) => [
  onTransaction('WRITE', transactionalId),
  onGroup('READ', groupId),
])

/** Commits offsets that count once the transaction is committed. */
export const handleTxnOffsetCommit = handler(
  txnOffsetCommit,
  guard,
  async (context, request, { version }) => {
    const { offsets, answer } = checkOffsets(context.broker, request.topics)
    return { throttleTimeMs: 0, topics: answer(await commit(context, request, version, offsets)) }
  },
)

/** Resolves with an error code. */
async function commit(
  { broker, groups, writeCheck }: KafkaContext,
  request: RequestOf<typeof txnOffsetCommit>,
  version: number,
  offsets: CheckedOffsets['offsets'],
): Promise<number> {
  const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
  const { transactionalId, producerId, producerEpoch } = request
  const shard = await groups.shardOf(groupId)
  if (typeof shard === 'string') return groupCodeOf(shard)
  const led = broker.led(broker.clusterView.image.topic(GROUPS_TOPIC), shard.log.hosted.id)
  if ('refused' in led) return KAFKA_ERRORS.NOT_COORDINATOR

  const addsPartition = version >= OFFSETS_ADD_PARTITION_FROM
  const fault = await writeCheck.begin(led, { transactionalId, producerId, producerEpoch, addsPartition })
  if (fault === KAFKA_ERRORS.PRODUCER_FENCED) return KAFKA_ERRORS.INVALID_PRODUCER_EPOCH
  if (fault === KAFKA_ERRORS.INVALID_TXN_STATE && version >= ABORTS_FROM)
    return KAFKA_ERRORS.TRANSACTION_ABORTABLE
  if (fault !== null && fault !== KAFKA_ERRORS.NONE) return fault

  const caller = { memberId, instanceId, generation }
  const error = await shard.commitInTransaction(groupId, caller, { producerId, producerEpoch }, offsets)
  const isNew = version >= KNOWS_GROUP_ERRORS_FROM || shard.shares.group(groupId) !== undefined
  // Older producers would end at STALE_MEMBER_EPOCH. After ILLEGAL_GENERATION they abort the transaction, and go on.
  return commitCodeOf(error === 'STALE_MEMBER_EPOCH' && !isNew ? 'ILLEGAL_GENERATION' : error, isNew)
}
