import { NameQuery } from 'dmq-wire/rest/named-path'
import { clusterPermission, groupPermission, STORAGE_NODES, transactionPermission } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { GroupList, GroupParams, GroupView, ResetAnswer, ResetBody } from '../group-schemas.ts'
import { LostTransactionParams, OutcomeBody } from '../log-schemas.ts'
import { AllocateProducerIdsBody, ProducerIdBlock } from '../producer-id-schemas.ts'
import { ChangeQuotaBody, QuotasSchema } from '../quota-schemas.ts'
import { ReadQuery } from '../schemas.ts'
import { TransactionList, TransactionParams, TransactionView } from '../transaction-schemas.ts'

export const allocateProducerIds = metadataRoute({
  name: 'allocateProducerIds',
  method: 'POST',
  path: '/producer-ids',
  needs: STORAGE_NODES,
  schema: {
    summary:
      'A storage node gets a block of ids for its idempotent producers. Needs level 6 of metadata.version.',
    body: AllocateProducerIdsBody,
    querystring: WriteQuery,
    response: { 200: ProducerIdBlock },
  },
})

export const listGroups = metadataRoute({
  name: 'listGroups',
  method: 'GET',
  path: '/consumer-groups',
  needs: 'login',
  schema: {
    summary: 'Consumer groups, as the storage nodes that coordinate them tell.',
    response: { 200: GroupList },
  },
})

export const describeGroup = metadataRoute({
  name: 'describeGroup',
  method: 'GET',
  path: '/consumer-groups/:groupId',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'A consumer group: its members, what it has committed, and how far it lags behind.',
    params: GroupParams,
    querystring: NameQuery,
    response: { 200: GroupView },
  },
})

export const resetGroup = metadataRoute({
  name: 'resetGroup',
  method: 'POST',
  path: '/consumer-groups/:groupId/offsets',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Sets from where a group without members goes on. `dryRun` tells, and changes nothing.',
    params: GroupParams,
    querystring: NameQuery,
    body: ResetBody,
    response: { 200: ResetAnswer },
  },
})

export const deleteGroup = metadataRoute({
  name: 'deleteGroup',
  method: 'DELETE',
  path: '/consumer-groups/:groupId',
  needs: groupPermission('DELETE'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Forgets a consumer group that has no members, with all that it has committed.',
    params: GroupParams,
    querystring: NameQuery,
    response: { 204: { type: 'null', description: 'deleted' } },
  },
})

export const listQuotas = metadataRoute({
  name: 'listQuotas',
  method: 'GET',
  path: '/quotas',
  needs: clusterPermission('DESCRIBE_CONFIGS'),
  schema: {
    summary: "Quotas: what Kafka's clients may use of each storage node.",
    querystring: ReadQuery,
    response: { 200: QuotasSchema },
  },
})

export const changeQuota = metadataRoute({
  name: 'changeQuota',
  method: 'PATCH',
  path: '/quotas',
  needs: clusterPermission('ALTER_CONFIGS'),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary: 'Changes limits of one quota. A quota without limits is deleted.',
    body: ChangeQuotaBody,
    querystring: WriteQuery,
    response: { 200: QuotasSchema },
  },
})

export const listTransactions = metadataRoute({
  name: 'listTransactions',
  method: 'GET',
  path: '/transactions',
  needs: 'login',
  schema: {
    summary: 'Transactional ids, as the storage nodes that coordinate them tell.',
    response: { 200: TransactionList },
  },
})

export const describeTransaction = metadataRoute({
  name: 'describeTransaction',
  method: 'GET',
  path: '/transactions/:transactionalId',
  needs: transactionPermission('DESCRIBE'),
  nameInQuery: 'transactionalId',
  schema: {
    summary: 'A transactional id: its producer, and the transaction that is open.',
    params: TransactionParams,
    querystring: NameQuery,
    response: { 200: TransactionView },
  },
})

export const abortTransaction = metadataRoute({
  name: 'abortTransaction',
  method: 'DELETE',
  path: '/transactions/:transactionalId',
  needs: transactionPermission('WRITE'),
  nameInQuery: 'transactionalId',
  schema: {
    summary: 'Aborts the open transaction, and fences its producer.',
    params: TransactionParams,
    querystring: NameQuery,
    response: { 204: { type: 'null', description: 'aborted, or none was open' } },
  },
})

export const resolveTransaction = metadataRoute({
  name: 'resolveTransaction',
  method: 'POST',
  path: '/topics/:name/partitions/:id/lost-transactions/:firstOffset',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Commits or aborts a transaction whose outcome nobody knows, in one partition.',
    params: LostTransactionParams,
    body: OutcomeBody,
    response: { 204: { type: 'null', description: 'the transaction has its outcome' } },
  },
})
