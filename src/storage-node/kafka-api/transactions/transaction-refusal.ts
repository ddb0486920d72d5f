import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { ShardError } from '../../coordinators/runtime/shards.ts'
import type { TransactionFault } from '../../coordinators/transactions/transaction-shard.ts'

/** Null: no error. `knowsFencing`: the client's version of the API has an error for a producer that another one has replaced. */
export function transactionCodeOf(
  error: TransactionFault | ShardError | 'INVALID_REQUEST' | null,
  knowsFencing: boolean,
): number {
  if (error === null) return KAFKA_ERRORS.NONE
  return error === 'PRODUCER_FENCED' && !knowsFencing
    ? KAFKA_ERRORS.INVALID_PRODUCER_EPOCH
    : KAFKA_ERRORS[error]
}

/** From this version of Produce on, clients know an error after which they abort, and go on. */
const PRODUCE_ABORTS_FROM = 11

/** Translates the coordinator's error code for a write into one that the producer's version of Produce knows. */
export function writeFaultOf(errorCode: number, produceVersion: number): number {
  switch (errorCode) {
    case KAFKA_ERRORS.INVALID_TXN_STATE:
      return produceVersion >= PRODUCE_ABORTS_FROM ? KAFKA_ERRORS.TRANSACTION_ABORTABLE : errorCode
    case KAFKA_ERRORS.PRODUCER_FENCED:
      return KAFKA_ERRORS.INVALID_PRODUCER_EPOCH
    case KAFKA_ERRORS.INVALID_PRODUCER_EPOCH:
    case KAFKA_ERRORS.INVALID_PRODUCER_ID_MAPPING:
    case KAFKA_ERRORS.INVALID_REQUEST:
    case KAFKA_ERRORS.OUT_OF_ORDER_SEQUENCE_NUMBER:
      return errorCode
    // The coordinator cannot tell now: producers know this one as a reason to try again.
    default:
      return KAFKA_ERRORS.NOT_ENOUGH_REPLICAS
  }
}
