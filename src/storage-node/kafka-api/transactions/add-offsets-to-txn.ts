import { onGroup, onTransaction } from 'dmq-wire/security/acl'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { addOffsetsToTxn } from '../../../shared/protocol/kafka/apis/add-offsets-to-txn.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { transactionCodeOf } from './transaction-refusal.ts'

const KNOWS_FENCING_FROM = 2

/** Adds the partition that keeps the group to the transaction. */
export const handleAddOffsetsToTxn = handler(
  addOffsetsToTxn,
  {
    needs: ({ transactionalId, groupId }) => [
      onTransaction('WRITE', transactionalId),
      onGroup('READ', groupId),
    ],
  },
  async ({ groups, transactions }, request, { version }) => {
    const { transactionalId, groupId } = request
    const partition = groups.partitionOf(groupId)
    if (partition === undefined)
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE }
    const shard = await transactions.shardFor(transactionalId)
    const added = new Map([[GROUPS_TOPIC, new Set([partition])]])
    const error = typeof shard === 'string' ? shard : await shard.extend(transactionalId, request, added)
    return { throttleTimeMs: 0, errorCode: transactionCodeOf(error, version >= KNOWS_FENCING_FROM) }
  },
)
