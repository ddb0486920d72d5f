import { clusterPermission, WHOLE_METADATA } from 'dmq-wire/rest/needs'
import { metadataRoute } from 'dmq-wire/rest/route'
import Type from 'typebox'
import { NotModified } from '../schemas.ts'
import type { SyncAnswer } from '../storage-update.ts'
import {
  ConsistencyAnswer,
  HashAnswer,
  HashQuery,
  PushAllAnswer,
  PushAllBody,
  SNAPSHOT_TYPE,
  SnapshotQuery,
  SyncQuery,
  SyncStatusAnswer,
} from '../sync-schemas.ts'

const syncSchema = {
  summary: 'The whole metadata, or with since=V what changed after version V.',
  description:
    'commands replays on an image at fromVersion; changes shows the same as rows. waitMs makes it a long poll. ' +
    'What does not fit into one answer is a link: snapshot.',
  querystring: SyncQuery,
  response: {
    200: Type.Unsafe<SyncAnswer>(Type.Unknown({ description: 'all of it, or the changes' })),
    304: NotModified,
  },
}

export const syncHash = metadataRoute({
  name: 'syncHash',
  method: 'GET',
  path: '/sync/hash',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'The state hash that this node had at a version; waits until it has reached it.',
    querystring: HashQuery,
    response: { 200: HashAnswer },
  },
})

export const syncPush = metadataRoute({
  name: 'syncPush',
  method: 'POST',
  path: '/sync',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'The controller sends everything to a storage node that is registered at this address.',
    body: PushAllBody,
    response: { 200: PushAllAnswer },
  },
})

export const syncSnapshot = metadataRoute({
  name: 'syncSnapshot',
  method: 'GET',
  path: '/sync/snapshot',
  needs: WHOLE_METADATA,
  schema: {
    summary: 'The whole metadata at one version, as a stream of checksummed pieces.',
    description:
      'docs/internals/sync.md tells the form. The version stands still while it is read, whatever is written meanwhile.',
    querystring: SnapshotQuery,
    response: {
      200: { description: 'head, pieces, end', content: { [SNAPSHOT_TYPE]: { schema: Type.String() } } },
    },
  },
})

export const syncStatus = metadataRoute({
  name: 'syncStatus',
  method: 'GET',
  path: '/sync/status',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'How far each node is, and when it was last brought something. At the controller.',
    response: { 200: SyncStatusAnswer },
  },
})

export const syncConsistency = metadataRoute({
  name: 'syncConsistency',
  method: 'GET',
  path: '/sync/consistency',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'The state hashes of all nodes, compared at one version. At the controller.',
    response: { 200: ConsistencyAnswer },
  },
})

export const sync = metadataRoute({
  name: 'sync',
  method: 'GET',
  path: '/sync',
  needs: WHOLE_METADATA,
  schema: syncSchema,
})

export const syncIncremental = metadataRoute({
  name: 'syncIncremental',
  method: 'GET',
  path: '/sync/incremental',
  needs: WHOLE_METADATA,
  schema: { ...syncSchema, summary: 'The same as /sync?since=V.' },
})
