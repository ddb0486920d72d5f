// Deletes objects. Nothing here runs before a recovered cluster has claimed the bucket.

import {
  type DeletedTier,
  type OffsetRange,
  ownsBucket,
  type TierRow,
} from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { CHECKS_FOLDER } from '../../tiers/keys.ts'
import { SegmentTree } from '../../tiers/segment-tree.ts'
import { foldersOf, type TierParts } from './tier-parts.ts'

async function remove(key: string, { store, place, isStopped }: TierParts): Promise<void> {
  if (ownsBucket(place.image.cluster) && !isStopped()) await store.remove(key)
}

/** Deletes the objects that lie wholly before the committed start, except the last one. */
export async function deleteExpired(owner: LogOwner, row: TierRow, parts: TierParts): Promise<void> {
  const first = await new SegmentTree(parts.store, row).first(() => true)
  const firstKept = first?.standsFor ?? (first?.ref ?? row.last)?.number ?? row.number + 1
  for (const folder of foldersOf(parts.place, owner))
    for await (const { key } of parts.store.list(folder, 0, firstKept)) await remove(key, parts)
}

/** Compares the bucket with the list. Deletes other objects with the number of a listed one, and tells of listed ones that are missing. */
export async function sweepOrphans(
  owner: LogOwner,
  row: TierRow,
  parts: TierParts,
  missing: (range: OffsetRange, key: string) => void,
): Promise<void> {
  for (const folder of foldersOf(parts.place, owner)) {
    const objects = parts.store.list(folder, 0, row.number + 1)
    let next = await objects.next()
    for await (const { ref, from, to } of new SegmentTree(parts.store, row).segments(() => true)) {
      let isThere = !ref.key.startsWith(`${folder}/`)
      for (; !next.done && next.value.number <= ref.number; next = await objects.next())
        if (next.value.key === ref.key) isThere = true
        else if (next.value.number === ref.number) await remove(next.value.key, parts)
      if (!isThere && from < to) missing({ from, to }, ref.key)
    }
    for (; !next.done; next = await objects.next())
      if (next.value.number === row.last?.number && next.value.key !== row.last.key)
        await remove(next.value.key, parts)
  }
}

export async function deleteTopicObjects(
  { topicId, partitions, leaderEpoch }: DeletedTier,
  parts: TierParts,
): Promise<void> {
  for (let partition = 0; partition < partitions; partition++)
    for (const folder of foldersOf(parts.place, { topicId, partition }))
      for await (const segment of parts.store.list(folder))
        if (segment.leaderEpoch <= leaderEpoch) await remove(segment.key, parts)
}

/** Recovered metadata may have forgotten a topic, or its deletion. Only a person can tell whether its objects are needed. */
export async function reportUnknownTopics({ store, place, events }: TierParts): Promise<void> {
  const folder = place.clusterId!
  for (const name of await store.namesIn(folder)) {
    const { image } = place
    const isDeleted = image.cluster.tiers?.deleted.some(({ topicId }) => topicId === name)
    if (name !== CHECKS_FOLDER && image.topicById(name) === undefined && !isDeleted)
      events.unknown({ location: `${store.location}/${folder}/${name}` })
  }
}
