import { GROUPS_TOPIC } from '../../../metadata/internal-topics.ts'
import {
  OFFSETS_ADD_PARTITION_FROM,
  txnOffsetCommit,
} from '../../../protocol/kafka/apis/txn-offset-commit.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { commitTopics } from '../groups/committed-topics.ts'
import { groupCodeOf } from '../groups/group-refusal.ts'
import { handler } from '../handler.ts'

/** Commits offsets that count once the transaction is committed. */
export const handleTxnOffsetCommit = handler(txnOffsetCommit, async (context, request, { version }) => {
  const { broker, groups, writeCheck } = context
  const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
  const { transactionalId, producerId, producerEpoch } = request

  const topics = await commitTopics(broker, request.topics, async offsets => {
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return groupCodeOf(shard)
    const led = broker.led(broker.place.image.topic(GROUPS_TOPIC), shard.log.held.id)
    if ('refused' in led) return KAFKA_ERRORS.NOT_COORDINATOR

    const addsPartition = version >= OFFSETS_ADD_PARTITION_FROM
    const writer = { transactionalId, producerId, producerEpoch, addsPartition }
    const fault = await writeCheck.begin(led, writer)
    if (fault !== null && fault !== KAFKA_ERRORS.NONE) return fault

    const caller = { memberId, instanceId, generation }
    return groupCodeOf(
      await shard.commitInTransaction(groupId, caller, { producerId, producerEpoch }, offsets),
    )
  })
  return { throttleTimeMs: 0, topics }
})
