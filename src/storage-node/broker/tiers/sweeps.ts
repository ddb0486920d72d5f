// Deletes objects. Nothing here runs before a recovered cluster has claimed the bucket.

import { type DeletedTier, ownsBucket, type TierRow } from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { CHECKS_FOLDER, clusterFolderIn, folderOf, type ListedSegment } from '../../tiers/keys.ts'
import { SegmentTree } from '../../tiers/segment-tree.ts'
import { BucketRefusal } from '../../tiers/tier-store.ts'
import type { ClusterView } from '../cluster-view.ts'
import { differences } from './differences.ts'
import { UndeletableObjects } from './duties.ts'
import { clusterFoldersOf, type NewerObjects, ownFolderOf, type TierParts } from './tier-parts.ts'

/** A sweep ends after so many refusals: the bucket locks all its objects. */
const REFUSALS_MAX = 100

export type Remove = (key: string) => Promise<void>

/** Runs a sweep. An object that the bucket refuses to delete stops no other: that is thrown at the end. */
export async function sweeping(parts: TierParts, sweep: (remove: Remove) => Promise<void>): Promise<void> {
  const { store, clusterView, tie, isStopped } = parts
  await tie.require()
  const refusals: string[] = []
  await sweep(async key => {
    if (!ownsBucket(clusterView.image.cluster) || isStopped()) return
    await store.remove(key).catch(error => {
      if (!(error instanceof BucketRefusal)) throw error
      if (refusals.push(error.message) >= REFUSALS_MAX) throw new UndeletableObjects(refusals[0]!)
    })
  })
  if (refusals.length > 0) throw new UndeletableObjects(refusals[0]!)
}

/** True if this is the folder of a clone's original, in which objects from after the snapshot must stay. */
function keepsNewerIn(folder: string, clusterView: ClusterView): boolean {
  return clusterView.image.cluster.tiers?.clone?.keepsNewer === true && folder !== ownFolderOf(clusterView)
}

/** Returns the lowest number in a folder that must stay because it is from after the snapshot. */
function firstNewerIn(folder: string, { inherited }: TierRow, clusterView: ClusterView): number {
  return keepsNewerIn(folder, clusterView) ? (inherited?.[folder] ?? 0) + 1 : Number.POSITIVE_INFINITY
}

/** Deletes the objects that lie wholly before the committed start, except the last one. */
export async function deleteExpired(
  owner: LogOwner,
  row: TierRow,
  parts: TierParts,
  remove: Remove,
): Promise<void> {
  const { store, clusterView } = parts
  const first = await new SegmentTree(store, row).first(() => true)
  const firstKept = first?.standsFor ?? (first?.ref ?? row.last)?.number ?? row.number + 1
  for (const folder of clusterFoldersOf(clusterView)) {
    const end = Math.min(firstKept, firstNewerIn(folder, row, clusterView))
    for await (const { key } of store.list(folderOf(folder, owner), 0, end)) await remove(key)
  }
}

/** Deletes orphans, expired replacements, and what the original of a clone has uploaded after the snapshot, if that may go. */
export async function deleteUnlisted(
  owner: LogOwner,
  row: TierRow,
  parts: TierParts,
  remove: Remove,
): Promise<void> {
  const { store, clusterView } = parts
  const mayGo = ({ key, number }: ListedSegment): boolean =>
    number < firstNewerIn(clusterFolderIn(key), row, clusterView)
  for await (const one of differences(owner, row, parts))
    if ('orphan' in one && mayGo(one.orphan)) await remove(one.orphan.key)

  const start = row.last === null ? Math.max(row.start, row.droppedEnd) : row.start
  for (const folder of clusterFoldersOf(clusterView).filter(one => !keepsNewerIn(one, clusterView))) {
    for await (const { key, to } of store.listReplacements(folderOf(folder, owner)))
      if (to <= start) await remove(key)
    const inherited = row.inherited?.[folder]
    if (inherited !== undefined)
      for await (const { key } of store.list(folderOf(folder, owner), inherited + 1)) await remove(key)
  }
}

/** Counts what the original of a clone has uploaded after the snapshot. */
export async function newerObjects(
  owner: LogOwner,
  row: TierRow,
  { store, clusterView }: TierParts,
): Promise<NewerObjects> {
  const newer = { objects: 0, bytes: 0 }
  for (const folder of clusterFoldersOf(clusterView).filter(one => keepsNewerIn(one, clusterView)))
    for await (const { bytes } of store.list(
      folderOf(folder, owner),
      firstNewerIn(folder, row, clusterView),
    )) {
      newer.objects += 1
      newer.bytes += bytes
    }
  return newer
}

/** True if a clone has deleted this topic. Its rows are gone, which told the objects of the snapshot from the newer ones. */
export function sparesOriginal({ deletedAt }: DeletedTier, { image }: ClusterView): boolean {
  const clone = image.cluster.tiers?.clone
  return clone?.keepsNewer === true && deletedAt >= clone.clonedAt
}

/** Objects of later epochs belong to a cluster that has gone on with the topic, such as the one whose metadata was put back here. */
export async function deleteTopicObjects(
  deleted: DeletedTier,
  { store, clusterView }: TierParts,
  remove: Remove,
): Promise<void> {
  const { topicId, partitions, leaderEpoch } = deleted
  const folders = sparesOriginal(deleted, clusterView)
    ? [ownFolderOf(clusterView)!]
    : clusterFoldersOf(clusterView)
  for (let partition = 0; partition < partitions; partition++)
    for (const folder of folders.map(one => folderOf(one, { topicId, partition })))
      for (const objects of [store.list(folder), store.listReplacements(folder)])
        for await (const object of objects) if (object.leaderEpoch <= leaderEpoch) await remove(object.key)
}

/** Recovered metadata may have forgotten a topic, or its deletion. Only a person can tell whether its objects are needed. */
export async function reportUnknownTopics({ store, clusterView, events }: TierParts): Promise<void> {
  for (const folder of clusterFoldersOf(clusterView))
    for (const name of await store.namesIn(folder)) {
      const { image } = clusterView
      const isDeleted = image.cluster.tiers?.deleted.some(({ topicId }) => topicId === name)
      if (name !== CHECKS_FOLDER && image.topicById(name) === undefined && !isDeleted)
        events.unknown({ location: `${store.location}/${folder}/${name}` })
    }
}
