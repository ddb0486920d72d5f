import { closed, Id, Nullable, open, Text, Version } from 'dmq-wire/rest/fields'
import { clusterPermission, evenIfOpen, METADATA_NODES, STORAGE_NODES } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute, storageRoute } from 'dmq-wire/rest/route'
import { type Static, Type } from 'typebox'
import { ReadQuery } from '../schemas.ts'

const Sender = { brokerId: Id, brokerEpoch: Version }
const Signed = Type.Integer({ minimum: -1, maximum: Number.MAX_SAFE_INTEGER })
const LOCATION_LENGTH_MAX = 4_096
const DONE = { 204: { type: 'null', description: 'done' } } as const

const TierRow = Type.Object(
  {
    version: Version,
    start: Version,
    end: Version,
    lastEpoch: Signed,
    bytes: Version,
    records: Version,
    recordsEnd: Version,
    latest: Signed,
    uploadedAt: Version,
    last: Nullable(
      Type.Object({ key: Text(300), number: Version, footerAt: Version, footerBytes: Version }, open),
    ),
    number: Version,
    recoveredAt: Version,
    givenUp: Type.Array(Type.Object({ from: Version, to: Version }, open), { maxItems: 10_000 }),
    droppedEnd: Version,
    inherited: Type.Optional(Type.Record(Type.String(), Version, { maxProperties: 1_000 })),
  },
  open,
)

export const commitTier = metadataRoute({
  name: 'commitTier',
  method: 'POST',
  path: '/tiers/commits',
  needs: STORAGE_NODES,
  audit: 'none',
  schema: {
    summary: 'The leader of a tiered partition commits an upload, or a new log start offset.',
    body: Type.Object(
      {
        ...Sender,
        topicId: Text(36),
        partition: Id,
        leaderEpoch: Id,
        from: Type.Optional(Version),
        isExtension: Type.Optional(Type.Literal(true)),
        tier: TierRow,
      },
      open,
    ),
    querystring: WriteQuery,
    response: DONE,
  },
})

export const noteTierSwept = metadataRoute({
  name: 'noteTierSwept',
  method: 'POST',
  path: '/tiers/sweeps',
  needs: STORAGE_NODES,
  audit: 'none',
  schema: {
    summary: 'A storage node has deleted the objects of a deleted topic.',
    body: Type.Object({ ...Sender, topicId: Text(36) }, open),
    querystring: WriteQuery,
    response: DONE,
  },
})

export const tieBucket = metadataRoute({
  name: 'tieBucket',
  method: 'POST',
  path: '/tiers/ties',
  needs: STORAGE_NODES,
  audit: 'none',
  schema: {
    summary:
      'A storage node has found the objects of the cluster in its bucket, and asks to tie the cluster to it.',
    body: Type.Object({ ...Sender, location: Text(LOCATION_LENGTH_MAX) }, open),
    querystring: WriteQuery,
    response: DONE,
  },
})

export const describeTiers = metadataRoute({
  name: 'describeTiers',
  method: 'GET',
  path: '/tiers',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'What the tiered topics have in the bucket.',
    querystring: ReadQuery,
    response: {
      200: Type.Object({
        isClaimed: Type.Boolean({
          description: 'false: the metadata was recovered, and no object is deleted',
        }),
        location: Nullable(Type.String({ description: 'the bucket and prefix that the cluster is tied to' })),
        folder: Nullable(Type.String({ description: 'for new objects; null: a clone has yet to choose it' })),
        keepsNewer: Type.Boolean({
          description: 'true: it is a clone, and keeps what its original has uploaded after the snapshot',
        }),
        deletedTopics: Type.Integer({ description: 'those whose objects are still to be deleted' }),
        topics: Type.Array(
          Type.Object({ topic: Type.String(), remoteBytes: Version, remoteRecords: Version }),
        ),
      }),
    },
  },
})

const deleteNewer = Type.Optional(
  Type.Boolean({ description: 'also delete what the original of a clone has uploaded after the snapshot' }),
)
const Deletions = {
  objects: Type.Integer({ description: 'the objects that would be deleted' }),
  bytes: Type.Integer({ description: 'their size' }),
}
const TierDeletions = Type.Object({
  ...Deletions,
  partitions: Type.Integer({ description: 'the partitions with objects that this node has looked at' }),
})
export type TierDeletions = Static<typeof TierDeletions>

export const countTierDeletions = storageRoute({
  name: 'countTierDeletions',
  method: 'GET',
  path: '/bucket-deletions',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'Counts the objects that this node would delete after a claim.',
    querystring: Type.Object({ deleteNewer }, closed),
    response: { 200: TierDeletions },
  },
})

export const previewClaim = metadataRoute({
  name: 'previewClaim',
  method: 'GET',
  path: '/tiers/claim',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Counts the objects that a claim would delete now. It changes nothing.',
    querystring: Type.Object({ deleteNewer }, closed),
    response: {
      200: Type.Object({
        ...Deletions,
        uncountedPartitions: Type.Integer({
          description: 'those whose leaders are missing, or cannot tell yet',
        }),
        faults: Type.Array(Type.String(), { description: 'why some brokers have not counted' }),
      }),
    },
  },
})

export const claimTiers = metadataRoute({
  name: 'claimTiers',
  method: 'POST',
  path: '/tiers/claim',
  needs: clusterPermission('ALTER'),
  isIdempotent: true,
  schema: {
    summary: 'Lets a recovered or cloned cluster delete objects again. No other cluster may need them.',
    querystring: Type.Object({ ...WriteQuery.properties, deleteNewer }, closed),
    response: DONE,
  },
})

export const moveTiers = metadataRoute({
  name: 'moveTiers',
  method: 'POST',
  path: '/tiers/move',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Ties the cluster to the bucket that all running brokers have now. It copies nothing.',
    body: Type.Object({
      withoutObjects: Type.Optional(
        Type.Boolean({ description: 'take the bucket although it lacks the objects of the cluster' }),
      ),
    }),
    querystring: WriteQuery,
    response: { 200: Type.Object({ location: Type.String() }) },
  },
})

export const checkBucket = storageRoute({
  name: 'checkBucket',
  method: 'POST',
  path: '/bucket-check',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  audit: 'none',
  schema: {
    summary: 'Writes, lists, reads and deletes an object in the bucket of this node.',
    response: {
      200: Type.Object({
        location: Nullable(Type.String()),
        fault: Nullable(Type.String()),
        absentObject: Type.Optional(
          Type.String({
            description: 'set if the bucket lacks the objects that the metadata names: one of them',
          }),
        ),
      }),
    },
  },
})
