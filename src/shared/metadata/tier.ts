// Tiered storage, as far as the metadata knows it. The list of a partition's remote segments is in the bucket, and its row names the last.

import type { ClusterRow } from './cluster-row.ts'
import type { Topic } from './topic.ts'

/** A remote segment, and where its footer lies in the object. */
export type SegmentRef = {
  readonly key: string
  readonly number: number
  readonly footerAt: number
  readonly footerBytes: number
}

export type OffsetRange = { readonly from: number; readonly to: number }

/** What the bucket has of one partition. It outranks every local log. */
export type TierRow = {
  /** Grows by one with each change, so that a commit names the row that it replaces. */
  readonly version: number
  readonly start: number
  readonly end: number
  /** The leader epoch of the record before `end`; -1: it is not known. */
  readonly lastEpoch: number
  /** Bytes of the segments that have records from `start` on. */
  readonly bytes: number
  /** Records from `start` on that consumers get, and the offset after the last of them. */
  readonly records: number
  readonly recordsEnd: number
  /** The time of their newest record, in epoch milliseconds. A record without one counts from its upload. */
  readonly latest: number
  /** Everything before `end` was in the bucket at this time, by the clock of its leader. */
  readonly uploadedAt: number
  /** Null: the bucket has nothing. In a clone this segment may go on behind `end`, with records of the original. */
  readonly last: SegmentRef | null
  /** The highest number that counts. An object with this or a lower one that is not in the list never will be. */
  readonly number: number
  /** {@link ClusterRow.recoveredAt} when the row was written; 0: the cluster had never been recovered. */
  readonly recoveredAt: number
  /** Damaged offsets that an operator has given up. */
  readonly givenUp: readonly OffsetRange[]
  /** The end that the row had when tiered storage was last switched off. What a replica had evicted before it is deleted. */
  readonly droppedEnd: number
  /** For each folder of a cluster that this one is a clone of: the highest number there that belongs to the snapshot. */
  readonly inherited?: Readonly<Record<string, number>>
}

export const NO_TIER: TierRow = {
  version: 0,
  start: 0,
  end: 0,
  lastEpoch: -1,
  bytes: 0,
  records: 0,
  recordsEnd: 0,
  latest: -1,
  uploadedAt: 0,
  last: null,
  number: 0,
  recoveredAt: 0,
  givenUp: [],
  droppedEnd: 0,
}

export type PartitionTier = { readonly topicId: string; readonly partition: number; readonly tier: TierRow }

/** A deleted topic whose objects are still to be deleted: those of leader epochs up to `leaderEpoch`. */
export type DeletedTier = {
  readonly topicId: string
  readonly partitions: number
  readonly leaderEpoch: number
  readonly deletedAt: number
}

export type ClusterTiers = {
  /** The {@link ClusterRow.recoveredAt} for which an operator has claimed the bucket. */
  readonly claimedFor: number
  /** The folders that it had before, the latest first: those of its originals. Their objects may be in its lists. */
  readonly formerIds: readonly string[]
  readonly deleted: readonly DeletedTier[]
  /** The bucket and prefix that it is tied to. Storage nodes with another one change nothing there. */
  readonly location?: string
  /** The folder for new objects. Left out: the cluster id. Null: the running cluster has yet to choose it. */
  readonly folder?: string | null
  readonly clone?: TierClone
}

export type TierClone = {
  /** The {@link ClusterRow.recoveredAt} that `dmq clone` has set. */
  readonly clonedAt: number
  /** True: its partitions go on where the bucket ends, and not where the snapshot does. */
  readonly goesForward: boolean
  /** True: what the original has uploaded after the snapshot is not deleted. */
  readonly keepsNewer: boolean
}

export const NO_TIERS: ClusterTiers = { claimedFor: 0, formerIds: [], deleted: [] }

/** Returns the fields in their fixed order, without those that a newer release may have added. */
export function tierRowOf(given: TierRow): TierRow {
  const { version, start, end, lastEpoch, bytes, records, recordsEnd, latest, uploadedAt, last, number } =
    given
  return {
    version,
    start,
    end,
    lastEpoch,
    bytes,
    records,
    recordsEnd,
    latest,
    uploadedAt,
    last: last && {
      key: last.key,
      number: last.number,
      footerAt: last.footerAt,
      footerBytes: last.footerBytes,
    },
    number,
    recoveredAt: given.recoveredAt,
    givenUp: given.givenUp.map(({ from, to }) => ({ from, to })),
    droppedEnd: given.droppedEnd,
    ...(given.inherited && { inherited: given.inherited }),
  }
}

/** False: the metadata is a recovered copy, whose original may still run and need every object. */
export function ownsBucket({ recoveredAt = 0, tiers = NO_TIERS }: ClusterRow): boolean {
  return tiers.claimedFor === recoveredAt
}

/** Returns the folder for the new objects of a cluster. Null: it is a clone, and has yet to choose one. */
export function ownFolderIn({ tiers }: ClusterRow, clusterId: string): string | null {
  return tiers?.folder === undefined ? clusterId : tiers.folder
}

/** False: the row may be older than what replicas have evicted. Its leader must look into the bucket first. */
export function isAdopted({ recoveredAt = 0 }: ClusterRow, { createdAt }: Topic, tier: TierRow): boolean {
  return tier.recoveredAt === recoveredAt || createdAt > recoveredAt
}

/** Where a partition that is not adopted goes on: at the end of its snapshot, of its original's objects, or of its own. */
export type Adoption = 'snapshot' | 'original' | 'own'

export function adoptionOf({ recoveredAt, tiers }: ClusterRow): Adoption {
  if (tiers?.clone === undefined || tiers.clone.clonedAt !== recoveredAt) return 'own'
  return tiers.clone.goesForward ? 'original' : 'snapshot'
}
