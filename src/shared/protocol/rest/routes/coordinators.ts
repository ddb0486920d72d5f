import { NameQuery } from 'dmq-wire/rest/named-path'
import { clusterPermission, evenIfOpen, METADATA_NODES, nameOf, rights } from 'dmq-wire/rest/needs'
import { storageRoute } from 'dmq-wire/rest/route'
import { onCluster, onGroup, onTransaction } from 'dmq-wire/security/acl'
import { CommitBody, GroupAnswer, GroupList, GroupParams } from '../group-schemas.ts'
import { LostTransactionParams, OutcomeBody } from '../log-schemas.ts'
import { TransactionList, TransactionParams, TransactionView } from '../transaction-schemas.ts'

export const listCoordinatedGroups = storageRoute({
  name: 'groups',
  method: 'GET',
  path: '/consumer-groups',
  needs: clusterPermission('DESCRIBE'),
  schema: { summary: 'Consumer groups that this node coordinates.', response: { 200: GroupList } },
})

export const describeCoordinatedGroup = storageRoute({
  name: 'group',
  method: 'GET',
  path: '/consumer-groups/:groupId',
  needs: rights(({ params, query }) => [
    onCluster('DESCRIBE'),
    onGroup('DESCRIBE', nameOf(params.groupId, query)),
  ]),
  nameInQuery: 'groupId',
  schema: {
    summary: 'A consumer group that this node coordinates: members, and what it has committed.',
    params: GroupParams,
    querystring: NameQuery,
    response: { 200: GroupAnswer },
  },
})

export const commitForGroup = storageRoute({
  name: 'commitForGroup',
  method: 'POST',
  path: '/consumer-groups/:groupId/offsets',
  needs: evenIfOpen(METADATA_NODES),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Sets how far a group without members has read.',
    params: GroupParams,
    querystring: NameQuery,
    body: CommitBody,
  },
})

export const deleteCoordinatedGroup = storageRoute({
  name: 'deleteGroup',
  method: 'DELETE',
  path: '/consumer-groups/:groupId',
  needs: evenIfOpen(METADATA_NODES),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Forgets a consumer group that has no members.',
    params: GroupParams,
    querystring: NameQuery,
  },
})

export const listCoordinatedTransactions = storageRoute({
  name: 'transactions',
  method: 'GET',
  path: '/transactions',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Transactional ids that this node coordinates.',
    response: { 200: TransactionList },
  },
})

export const describeCoordinatedTransaction = storageRoute({
  name: 'transaction',
  method: 'GET',
  path: '/transactions/:transactionalId',
  needs: rights(({ params, query }) => [
    onCluster('DESCRIBE'),
    onTransaction('DESCRIBE', nameOf(params.transactionalId, query)),
  ]),
  nameInQuery: 'transactionalId',
  schema: {
    summary: 'A transactional id that this node coordinates.',
    params: TransactionParams,
    querystring: NameQuery,
    response: { 200: TransactionView },
  },
})

export const abortCoordinatedTransaction = storageRoute({
  name: 'abortTransaction',
  method: 'DELETE',
  path: '/transactions/:transactionalId',
  needs: evenIfOpen(METADATA_NODES),
  nameInQuery: 'transactionalId',
  schema: {
    summary: 'Aborts the open transaction, and fences its producer.',
    params: TransactionParams,
    querystring: NameQuery,
  },
})

export const resolveLedTransaction = storageRoute({
  name: 'resolveTransaction',
  method: 'POST',
  path: '/partitions/:name/:id/lost-transactions/:firstOffset',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary:
      'Commits or aborts a transaction whose outcome nobody knows, in a partition that this node leads.',
    params: LostTransactionParams,
    body: OutcomeBody,
  },
})
