// Deletes objects. Nothing here runs before a recovered cluster has claimed the bucket.

import { type DeletedTier, ownsBucket, type TierRow } from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { CHECKS_FOLDER, clusterFolderIn, folderOf, type ListedSegment } from '../../tiers/keys.ts'
import { SegmentTree } from '../../tiers/segment-tree.ts'
import { BucketRefusal, type TierStore } from '../../tiers/tier-store.ts'
import { opened } from './adoption.ts'
import { differences } from './differences.ts'
import { UndeletableObjects } from './duties.ts'
import { clusterFoldersOf, type ObjectCount, ownFolderOf, type TierParts } from './tier-parts.ts'

/** A sweep ends after so many refusals: the bucket locks all its objects. */
const REFUSALS_MAX = 100

/** Deletes objects. One that the bucket refuses to delete stops no other: that is thrown at the end. */
export async function deleteAll(parts: TierParts, ...sweeps: AsyncIterable<Deletable>[]): Promise<void> {
  const { store, clusterView, tie, isStopped } = parts
  await tie.require()
  const refusals: string[] = []
  for (const objects of sweeps)
    for await (const { key } of objects) {
      if (!ownsBucket(clusterView.image.cluster) || isStopped()) continue
      await store.remove(key).catch(error => {
        if (!(error instanceof BucketRefusal)) throw error
        if (refusals.push(error.message) >= REFUSALS_MAX) throw new UndeletableObjects(refusals[0]!)
      })
    }
  if (refusals.length > 0) throw new UndeletableObjects(refusals[0]!)
}

/** An object that is due to be deleted. */
export type Deletable = { readonly key: string; readonly bytes: number }

/** What decides on deletions. A preview of a claim has another `keepsNewer` than the metadata. */
export type SweepRules = Pick<TierParts, 'store' | 'clusterView'> & {
  /** True: in the folders of a clone's originals, all that the clone has never had must stay. */
  readonly keepsNewer: boolean
}

export function sweepRulesOf({ store, clusterView }: TierParts): SweepRules {
  return { store, clusterView, keepsNewer: clusterView.image.cluster.tiers?.clone?.keepsNewer === true }
}

function keepsNewerIn(folder: string, { clusterView, keepsNewer }: SweepRules): boolean {
  return keepsNewer && folder !== ownFolderOf(clusterView)
}

/** Yields the objects that lie wholly before the committed start, except the last one. */
export async function* expiredObjects(
  owner: LogOwner,
  row: TierRow,
  rules: SweepRules,
): AsyncGenerator<Deletable> {
  const { store, clusterView } = rules
  const first = await new SegmentTree(store, row).first(() => true)
  const firstKept = first?.standsFor ?? (first?.ref ?? row.last)?.number ?? row.number + 1
  for (const folder of clusterFoldersOf(clusterView)) {
    const isSpared = keepsNewerIn(folder, rules)
    // The last inherited object may go on with records that no disk of the snapshot had.
    const end = isSpared ? Math.min(firstKept, row.inherited?.[folder] ?? 0) : firstKept
    for await (const object of store.list(folderOf(folder, owner), 0, end))
      if (!isSpared || (await hasOnlyDeleted(object, row, store))) yield object
  }
}

/** Its number does not tell. An orphan may be longer than the listed object, and release 0.6 cut the lists of clones back to short logs. */
async function hasOnlyDeleted(object: ListedSegment, row: TierRow, store: TierStore): Promise<boolean> {
  const found = await opened(object, store)
  return found !== null && found.footer.span.to <= Math.max(row.start, row.droppedEnd)
}

/** Yields orphans, expired replacements, and what the original of a clone has uploaded after the snapshot, if that may go. */
export async function* unlistedObjects(
  owner: LogOwner,
  row: TierRow,
  rules: SweepRules,
): AsyncGenerator<Deletable> {
  const { store, clusterView } = rules
  for await (const one of differences(owner, row, rules))
    if ('orphan' in one && !keepsNewerIn(clusterFolderIn(one.orphan.key), rules)) yield one.orphan

  const start = row.last === null ? Math.max(row.start, row.droppedEnd) : row.start
  for (const folder of clusterFoldersOf(clusterView).filter(one => !keepsNewerIn(one, rules))) {
    for await (const replacement of store.listReplacements(folderOf(folder, owner)))
      if (replacement.to <= start) yield replacement
    const inherited = row.inherited?.[folder]
    if (inherited !== undefined) yield* store.list(folderOf(folder, owner), inherited + 1)
  }
}

/** Counts what the original of a clone has uploaded after the snapshot. */
export async function newerObjects(owner: LogOwner, row: TierRow, rules: SweepRules): Promise<ObjectCount> {
  const newer = { objects: 0, bytes: 0 }
  for (const folder of clusterFoldersOf(rules.clusterView).filter(one => keepsNewerIn(one, rules)))
    for await (const { bytes } of rules.store.list(
      folderOf(folder, owner),
      (row.inherited?.[folder] ?? 0) + 1,
    )) {
      newer.objects += 1
      newer.bytes += bytes
    }
  return newer
}

/** True if a clone has deleted this topic. Its rows are gone, which told the objects of the snapshot from the newer ones. */
export function sparesOriginal({ deletedAt }: DeletedTier, { clusterView, keepsNewer }: SweepRules): boolean {
  return keepsNewer && deletedAt >= clusterView.image.cluster.tiers!.clone!.clonedAt
}

/** Objects of later epochs belong to a cluster that has gone on with the topic, such as the one whose metadata was put back here. */
export async function* objectsOfTopic(deleted: DeletedTier, rules: SweepRules): AsyncGenerator<Deletable> {
  const { store, clusterView } = rules
  const { topicId, partitions, leaderEpoch } = deleted
  const spares = sparesOriginal(deleted, rules)
  const folders = clusterFoldersOf(clusterView).filter(one => !spares || one === ownFolderOf(clusterView))
  for (let partition = 0; partition < partitions; partition++)
    for (const folder of folders.map(one => folderOf(one, { topicId, partition })))
      for (const objects of [store.list(folder), store.listReplacements(folder)])
        for await (const object of objects) if (object.leaderEpoch <= leaderEpoch) yield object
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
