import {
  readTransactionRecord,
  type TransactionRecord,
  type TransactionValue,
  writeTransactionRecord,
} from '../../../shared/protocol/kafka/transaction-records.ts'
import {
  EPOCH_MAX,
  type Owner,
  TRANSACTION_STATES,
  type Transaction,
  type TransactionState,
} from '../../transactions/transaction.ts'
import type { RecordCodec } from '../runtime/coordinator-log.ts'

export const TRANSACTION_CODEC: RecordCodec<TransactionRecord> = {
  write: writeTransactionRecord,
  read: readTransactionRecord,
}

/** First `transaction.version` in which the end of a transaction raises the epoch. The producer may then ask for the end once more with the epoch before. */
const ENDS_WITH_EPOCH = 2
const HAS_ENDED: ReadonlySet<TransactionState> = new Set([
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
])

/** `transaction` null: the id is not used any more. */
export function transactionRecord(
  transactionalId: string,
  transaction: Transaction | null,
): TransactionRecord {
  return { transactionalId, value: transaction && recordedValueOf(transaction) }
}

function recordedValueOf(transaction: Transaction): TransactionValue {
  const { state, partitions, startedAt, changedAt, producerId, producerEpoch, timeoutMs } = transaction
  const previous = HAS_ENDED.has(state) ? transaction.previous : null
  return {
    producerId,
    producerEpoch,
    timeoutMs,
    previousProducerId: previous?.producerId ?? -1,
    nextProducerId: transaction.nextId ?? -1,
    clientTransactionVersion: previous === null ? 0 : ENDS_WITH_EPOCH,
    status: TRANSACTION_STATES.indexOf(state),
    partitions: Array.from(partitions, ([topic, some]) => ({ topic, partitionIds: [...some] })),
    lastUpdateTimestamp: changedAt,
    startTimestamp: startedAt,
  }
}

export function transactionOf(value: TransactionValue): Transaction {
  const { status, partitions, producerId, producerEpoch, timeoutMs, nextProducerId } = value
  return {
    producerId,
    producerEpoch,
    timeoutMs,
    // Kafka has one more state, for ids that are about to be forgotten.
    state: TRANSACTION_STATES[status] ?? 'Empty',
    partitions: new Map((partitions ?? []).map(({ topic, partitionIds }) => [topic, new Set(partitionIds)])),
    startedAt: value.startTimestamp,
    changedAt: value.lastUpdateTimestamp,
    previous: previousOf(value),
    nextId: nextProducerId === -1 ? null : nextProducerId,
  }
}

/**
 * Returns the id and epoch with which the producer ended the transaction. The record has only the epoch that came next. If
 * that is 0, the producer used the last epoch of its previous id.
 */
function previousOf(value: TransactionValue): Owner | null {
  const { producerId, producerEpoch, previousProducerId, status, clientTransactionVersion } = value
  if (clientTransactionVersion < ENDS_WITH_EPOCH || !HAS_ENDED.has(TRANSACTION_STATES[status]!)) return null
  return producerEpoch > 0
    ? { producerId, producerEpoch: producerEpoch - 1 }
    : { producerId: previousProducerId, producerEpoch: EPOCH_MAX }
}
