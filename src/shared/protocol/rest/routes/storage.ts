import {
  ALL_NODES,
  clusterPermission,
  evenIfOpen,
  METADATA_NODES,
  rights,
  topicPermission,
} from 'dmq-wire/rest/needs'
import { storageRoute } from 'dmq-wire/rest/route'
import { onCluster } from 'dmq-wire/security/acl'
import Type from 'typebox'
import { AuditEventsBody } from '../audit-schemas.ts'
import { StorageFeaturesSchema } from '../feature-schemas.ts'
import { CoordinatedGroups, CoordinatedGroupsQuery, LedTopics, LedTopicsQuery } from '../figure-schemas.ts'
import { PositionsAnswer, PositionsBody } from '../group-schemas.ts'
import { KeptLogList, LogEndsAnswer, LogsAnswer, LogsBody, LostRanges } from '../log-schemas.ts'
import { BucketSearchBody } from '../log-traces.ts'
import { VersionTimes } from '../overview-schemas.ts'
import type { StorageStatus } from '../schemas.ts'
import { PartitionParams, StoragePageQuery, StorageStatusQuery } from '../schemas.ts'
import { StorageUpdateAnswer, StorageUpdateBody } from '../storage-update.ts'

export const storeAuditEvents = storageRoute({
  name: 'storeAuditEvents',
  method: 'POST',
  path: '/audit-events',
  needs: ALL_NODES,
  bodyBytesMax: 4 * 1024 * 1024,
  schema: {
    summary: 'Internal: a node brings its audit events to the leader of the audit log.',
    body: AuditEventsBody,
    response: { 204: { type: 'null', description: 'they are committed' } },
  },
})

export const showDamage = storageRoute({
  name: 'damage',
  method: 'GET',
  path: '/partitions/:name/:id/damage',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'Damaged records of a replica on this node that no other replica can give.',
    params: PartitionParams,
    response: { 200: LostRanges },
  },
})

export const giveUpDamage = storageRoute({
  name: 'giveUpDamage',
  method: 'DELETE',
  path: '/partitions/:name/:id/damage',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Gives up damaged records that no other replica can give. Readers go on behind them.',
    params: PartitionParams,
    response: { 200: LostRanges },
  },
})

export const storageFeatures = storageRoute({
  name: 'features',
  method: 'GET',
  path: '/features',
  needs: 'login',
  schema: {
    summary: 'Which levels of features this storage node supports.',
    response: { 200: StorageFeaturesSchema },
  },
})

export const ledTopics = storageRoute({
  name: 'ledTopics',
  method: 'GET',
  path: '/figures/topics',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'By topic: what the partitions hold that this node leads.',
    querystring: LedTopicsQuery,
    response: { 200: LedTopics },
  },
})

export const coordinatedGroups = storageRoute({
  name: 'coordinatedGroups',
  method: 'GET',
  path: '/figures/groups',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'The groups that this node coordinates, with their offsets.',
    querystring: CoordinatedGroupsQuery,
    response: { 200: CoordinatedGroups },
  },
})

export const versionTimes = storageRoute({
  name: 'versionTimes',
  method: 'GET',
  path: '/versions',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'When this node had the newest versions of the metadata.',
    response: { 200: VersionTimes },
  },
})

export const listKeptLogs = storageRoute({
  name: 'keptLogs',
  method: 'GET',
  path: '/kept-logs',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Logs on this node that the metadata has lost when it went back in time.',
    response: { 200: KeptLogList },
  },
})

export const deleteKeptLogs = storageRoute({
  name: 'deleteKeptLogs',
  method: 'DELETE',
  path: '/kept-logs',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Deletes the logs that the metadata has lost, with their records.',
    response: { 200: KeptLogList },
  },
})

export const logEnds = storageRoute({
  name: 'logEnds',
  method: 'POST',
  path: '/log-ends',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  schema: {
    summary: 'Of partitions that this node has a replica of, led here or not: how far their logs go.',
    body: LogsBody,
    response: { 200: LogEndsAnswer },
  },
})

export const searchBucket = storageRoute({
  name: 'searchBucket',
  method: 'POST',
  path: '/bucket-searches',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  audit: 'none',
  schema: {
    summary: 'After a restore: begins to look in the bucket for committed records that no disk has.',
    body: BucketSearchBody,
    response: { 204: { type: 'null', description: 'the searches have begun' } },
  },
})

export const ledLogs = storageRoute({
  name: 'logs',
  method: 'POST',
  path: '/logs',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  schema: {
    summary:
      'Of partitions that this node leads: what their logs hold, and what is still to be copied from here.',
    body: LogsBody,
    response: { 200: LogsAnswer },
  },
})

export const receiveMetadata = storageRoute({
  name: 'metadata',
  method: 'POST',
  path: '/metadata',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary:
      'The controller brings new metadata, or says that it is the controller now. Needs proof of the cluster key.',
    body: StorageUpdateBody,
    response: { 200: StorageUpdateAnswer },
  },
})

export const storagePartition = storageRoute({
  name: 'partition',
  method: 'GET',
  path: '/partitions/:name/:id',
  needs: topicPermission('DESCRIBE'),
  schema: { summary: 'A replica on this node: its role, epochs and log.', params: PartitionParams },
})

export const storagePartitions = storageRoute({
  name: 'partitions',
  method: 'GET',
  path: '/partitions',
  needs: clusterPermission('DESCRIBE'),
  schema: { summary: 'The replicas on this node, a page at a time.', querystring: StoragePageQuery },
})

export const ping = storageRoute({
  name: 'ping',
  method: 'POST',
  path: '/ping',
  needs: evenIfOpen(METADATA_NODES),
  schema: { summary: 'Answers.', body: Type.Object({}, { additionalProperties: true }) },
})

export const positions = storageRoute({
  name: 'positions',
  method: 'POST',
  path: '/positions',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  schema: {
    summary:
      'Of partitions that this node leads: their ends, how old what lies behind an offset is, and where a time is.',
    body: PositionsBody,
    response: { 200: PositionsAnswer },
  },
})

export const storageStatus = storageRoute({
  name: 'status',
  method: 'GET',
  path: '/status',
  needs: rights(({ query }) => (String(query.partitions) === 'false' ? [] : [onCluster('DESCRIBE')])),
  schema: {
    summary: 'This storage node: its registration, its metadata, its partitions.',
    querystring: StorageStatusQuery,
    response: { 200: Type.Unsafe<StorageStatus>({ type: 'object', description: 'done' }) },
  },
})
