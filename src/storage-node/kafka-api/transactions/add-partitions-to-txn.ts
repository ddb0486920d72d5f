import { onCluster, onTopic, onTransaction } from 'dmq-wire/security/acl'
import {
  addPartitionsToTxn,
  VERIFY_VERSION,
} from '../../../shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { partitionsOf } from '../../coordinators/transactions/transaction-coordinator.ts'
import type { KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'
import { type Guard, guardWhole, lacking, refused, split } from '../rights.ts'
import { transactionCodeOf } from './transaction-refusal.ts'

const KNOWS_FENCING_FROM = 2

const ABORTS_FROM = 5

type Asked = RequestOf<typeof addPartitionsToTxn>['transactions'][number]

/** If one topic is refused, no partition is added. */
const guard: Guard<typeof addPartitionsToTxn> = (request, guarding) => {
  const { access, image, handle, version } = guarding
  if (version >= VERIFY_VERSION) return guardWhole(request, guarding, [onCluster('CLUSTER_ACTION')])
  const refusal = lacking(access, [onTransaction('WRITE', request.transactionalId)])
  if (refusal !== null) return refused(request, guarding, refusal)
  const { denied } = split(access, request.topics, ({ name }) => onTopic('WRITE', name))
  if (denied.length === 0) return handle(request)

  const forbidden = new Set(denied.map(({ item }) => item.name))
  const codeOf = (name: string, partition: number): number => {
    if (forbidden.has(name)) return KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED
    return image.topic(name)?.rows[partition] === undefined
      ? KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
      : KAFKA_ERRORS.OPERATION_NOT_ATTEMPTED
  }
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(partitionIndex => ({
      partitionIndex,
      errorCode: codeOf(name, partitionIndex),
    })),
  }))
  return { ...addPartitionsToTxn.blank, topics }
}

/** Clients name one transaction. The newer versions are for brokers, which name several, and may only ask. */
export const handleAddPartitionsToTxn = handler(
  addPartitionsToTxn,
  guard,
  async (context, request, { version }) => {
    const asked = version < VERIFY_VERSION ? [{ ...request, verifyOnly: false }] : request.transactions
    const transactions = await Promise.all(asked.map(one => answerOf(context, one, version)))
    return {
      throttleTimeMs: 0,
      errorCode: KAFKA_ERRORS.NONE,
      transactions,
      topics: transactions[0]?.topics ?? [],
    }
  },
)

/** Adds all partitions to the transaction, or none. */
async function answerOf({ broker, transactions }: KafkaContext, asked: Asked, version: number) {
  const { transactionalId, topics, verifyOnly } = asked
  const isKnown = (name: string, partition: number) =>
    broker.clusterView.image.topic(name)?.rows[partition] !== undefined
  const areKnown = topics.every(({ name, partitions }) => partitions.every(each => isKnown(name, each)))
  const shard = await transactions.shardFor(transactionalId)
  const error =
    typeof shard === 'string'
      ? shard
      : verifyOnly || !areKnown
        ? null
        : await shard.extend(transactionalId, asked, partitionsOf(topics))

  const codeOf = (name: string, partition: number): number => {
    if (!areKnown)
      return isKnown(name, partition)
        ? KAFKA_ERRORS.OPERATION_NOT_ATTEMPTED
        : KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
    const fault =
      typeof shard === 'string' || !verifyOnly
        ? error
        : shard.writeFault(transactionalId, asked, partitionsOf([{ name, partitions: [partition] }]))
    if (fault === 'INVALID_TXN_STATE' && version >= ABORTS_FROM) return KAFKA_ERRORS.TRANSACTION_ABORTABLE
    return transactionCodeOf(fault, version >= KNOWS_FENCING_FROM)
  }
  const results = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(partitionIndex => ({
      partitionIndex,
      errorCode: codeOf(name, partitionIndex),
    })),
  }))
  return { transactionalId, topics: results }
}
