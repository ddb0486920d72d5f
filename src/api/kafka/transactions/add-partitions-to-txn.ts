import { partitionsOf } from '../../../coordinators/transactions/transaction-coordinator.ts'
import { addPartitionsToTxn } from '../../../protocol/kafka/apis/add-partitions-to-txn.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { transactionCodeOf } from './transaction-refusal.ts'

const KNOWS_FENCING_FROM = 2

/** Adds all partitions to the transaction, or none. */
export const handleAddPartitionsToTxn = handler(
  addPartitionsToTxn,
  async ({ broker, transactions }, request, { version }) => {
    const { transactionalId, topics } = request
    const { image } = broker.place
    const isKnown = (name: string, partition: number) => image.topic(name)?.rows[partition] !== undefined
    const areKnown = topics.every(({ name, partitions }) => partitions.every(each => isKnown(name, each)))

    const extend = async () => {
      const shard = await transactions.shardOf(transactionalId)
      const error =
        typeof shard === 'string' ? shard : await shard.extend(transactionalId, request, partitionsOf(topics))
      return transactionCodeOf(error, version >= KNOWS_FENCING_FROM)
    }
    const outcome = areKnown ? await extend() : KAFKA_ERRORS.OPERATION_NOT_ATTEMPTED

    const results = topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(partitionIndex => ({
        partitionIndex,
        errorCode: isKnown(name, partitionIndex) ? outcome : KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
      })),
    }))
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, transactions: [], topics: results }
  },
)
