import { DmqError } from 'dmq-wire/base/errors'
import { nameIn } from 'dmq-wire/rest/named-path'
import { requestOf } from 'dmq-wire/rest/request'
import { Answer } from '../../../shared/http/answer.ts'
import { TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleTransaction, visibleTransactions } from '../../../shared/rest/rights/visible.ts'
import { askAll, askCoordinator, askStorage } from '../../node/storage-requests.ts'
import { metadataEndpoint } from '../context.ts'
import { knownPartition } from '../topics/known-partition.ts'

/** The leader may have to rewrite a whole segment. */
const REWRITE_MS_MAX = 60_000

export const handleListTransactions = metadataEndpoint(
  routes.listTransactions,
  async (context, { caller }) => {
    const { answers, silent } = await askAll(context, requestOf(routes.listCoordinatedTransactions))
    const access = context.security.accessOf(caller)
    const transactions = answers.flatMap(({ transactions }) => visibleTransactions(access, transactions))
    transactions.sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
    return { transactions, silent }
  },
)

const coordinated = (transactionalId: string) =>
  ({
    topic: TRANSACTIONS_TOPIC,
    id: transactionalId,
    unknown: { code: 'UNKNOWN_TRANSACTIONAL_ID', what: `transactional id ${transactionalId}` },
  }) as const

export const handleDescribeTransaction = metadataEndpoint(
  routes.describeTransaction,
  async (context, { params, query, caller }) => {
    const id = nameIn(params.transactionalId, query)
    const request = requestOf(routes.describeCoordinatedTransaction, { params: { transactionalId: id } })
    const transaction = await askCoordinator(context, coordinated(id), request)
    return visibleTransaction(context.security.accessOf(caller), transaction)
  },
)

export const handleAbortTransaction = metadataEndpoint(
  routes.abortTransaction,
  async (context, { params, query }) => {
    const id = nameIn(params.transactionalId, query)
    await askCoordinator(
      context,
      coordinated(id),
      requestOf(routes.abortCoordinatedTransaction, { params: { transactionalId: id } }),
    )
    return new Answer(204)
  },
)

export const handleResolveTransaction = metadataEndpoint(
  routes.resolveTransaction,
  async (context, { params: { name, id, firstOffset }, body }) => {
    const { leader } = knownPartition(context, { topic: name, id }).partition
    if (leader === null) throw new DmqError('COORDINATOR_NOT_AVAILABLE', `${name}-${id} has no leader now`)
    const request = requestOf(routes.resolveLedTransaction, { params: { name, id, firstOffset }, body })
    await askStorage(context, leader, request, REWRITE_MS_MAX)
    return new Answer(204)
  },
)
