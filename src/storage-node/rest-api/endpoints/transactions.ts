import { DmqError } from 'dmq-wire/base/errors'
import { nameIn } from 'dmq-wire/rest/named-path'
import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TransactionView } from '../../../shared/protocol/rest/transaction-schemas.ts'
import { visibleTransaction, visibleTransactions } from '../../../shared/rest/rights/visible.ts'
import type { TransactionCoordinator } from '../../coordinators/transactions/transaction-coordinator.ts'
import type { TransactionShard } from '../../coordinators/transactions/transaction-shard.ts'
import type { Transaction } from '../../transactions/transaction.ts'
import { ledHere, type StorageContext, storageEndpoint } from '../context.ts'

export const handleListCoordinatedTransactions = storageEndpoint(
  routes.listCoordinatedTransactions,
  async (context, { caller }) => {
    const shards = await context.coordinators.transactions.shards()
    if (shards === null) throw unavailable('transactions are being loaded')
    const all = shards.flatMap(shard => [...shard.transactions()])
    const views = all.map(([id, transaction]) => viewOf(context, id, transaction))
    return { transactions: visibleTransactions(context.security.accessOf(caller), views) }
  },
)

export const handleDescribeCoordinatedTransaction = storageEndpoint(
  routes.describeCoordinatedTransaction,
  async (context, { params, query, caller }) => {
    const id = nameIn(params.transactionalId, query)
    const view = viewOf(context, id, known(await shardOf(context.coordinators.transactions, id), id))
    return visibleTransaction(context.security.accessOf(caller), view)
  },
)

export const handleAbortCoordinatedTransaction = storageEndpoint(
  routes.abortCoordinatedTransaction,
  async (context, { params, query }) => {
    const id = nameIn(params.transactionalId, query)
    const shard = await shardOf(context.coordinators.transactions, id)
    known(shard, id)
    const fault = await shard.abort(id)
    if (fault !== null) throw unavailable(`it could not be aborted now: ${fault}`)
    return new Answer(204)
  },
)

export const handleResolveLedTransaction = storageEndpoint(
  routes.resolveLedTransaction,
  async (context, { params: { name, id, firstOffset }, body }) => {
    const hosted = ledHere(context, { topic: name, partition: id })
    if (hosted === null) throw unavailable(`this node does not lead ${name}-${id} now`)

    const lost = context.coordinators.lostTransactions.in(hosted)
    const transaction = lost.find(({ first }) => first === firstOffset)
    if (transaction === undefined) {
      const others =
        lost.length === 0 ? 'none' : `those from offset ${lost.map(({ first }) => first).join(', ')}`
      throw new DmqError(
        'INVALID_REQUEST',
        `no transaction from offset ${firstOffset} of ${name}-${id} waits for an outcome; waiting: ${others}`,
      )
    }

    if (await context.coordinators.lostTransactions.decide(transaction, body.commit)) return new Answer(204)
    throw unavailable(
      'the outcome cannot be written now: the log is being rewritten or repaired, or too few replicas are in sync. Try again',
    )
  },
)

async function shardOf(transactions: TransactionCoordinator, id: string): Promise<TransactionShard> {
  const shard = await transactions.shardOf(id)
  if (typeof shard === 'string')
    throw unavailable(`this node cannot tell of transactional id ${id}: ${shard}`)
  return shard
}

function known(shard: TransactionShard, id: string): Transaction {
  const transaction = shard.transaction(id)
  if (transaction !== null) return transaction
  throw new DmqError('UNKNOWN_TRANSACTIONAL_ID', `no producer has used transactional id ${id} lately`)
}

function unavailable(message: string): DmqError {
  return new DmqError('COORDINATOR_NOT_AVAILABLE', message)
}

function viewOf(
  { node }: StorageContext,
  transactionalId: string,
  transaction: Transaction,
): TransactionView {
  const { state, producerId, producerEpoch, startedAt, timeoutMs, partitions } = transaction
  return {
    transactionalId,
    state,
    producerId,
    producerEpoch,
    timeoutMs,
    coordinator: node.brokerId,
    startedAt: state === 'Ongoing' ? startedAt : null,
    topics: Array.from(partitions, ([topic, some]) => ({ topic, partitions: [...some] })),
  }
}
