import { onTransaction } from 'dmq-wire/security/acl'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { endTxn } from '../../../shared/protocol/kafka/apis/end-txn.ts'
import type { TransactionShard } from '../../coordinators/transactions/transaction-shard.ts'
import { handler } from '../handler.ts'
import { transactionCodeOf } from './transaction-refusal.ts'

const KNOWS_FENCING_FROM = 2
/** From this version on, the producer gets an epoch for its next transaction. */
const GIVES_EPOCH_FROM = 5
const NO_OWNER = { producerId: -1, producerEpoch: -1 }

export const handleEndTxn = handler(
  endTxn,
  { needs: ({ transactionalId }) => [onTransaction('WRITE', transactionalId)] },
  async ({ transactions }, request, { version }) => {
    const shard = await transactions.shardFor(request.transactionalId)
    const outcome = typeof shard === 'string' ? shard : await end(shard, request, version >= GIVES_EPOCH_FROM)
    const error = typeof outcome === 'string' ? outcome : null
    const next = typeof outcome === 'string' ? null : outcome
    return {
      throttleTimeMs: 0,
      errorCode: transactionCodeOf(error, version >= KNOWS_FENCING_FROM),
      ...(next ?? NO_OWNER),
    }
  },
)

/** Resolves with the owner of the next transaction, with null where that stays the same, or with an error. */
function end(
  shard: TransactionShard,
  { transactionalId: id, producerId, producerEpoch, committed }: RequestOf<typeof endTxn>,
  givesEpoch: boolean,
) {
  const owner = { producerId, producerEpoch }
  return givesEpoch ? shard.endWithEpoch(id, owner, committed) : shard.end(id, owner, committed)
}
