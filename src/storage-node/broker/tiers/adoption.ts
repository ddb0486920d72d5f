// How a local log compares with the bucket.

import type { SegmentRef, TierRow } from '../../../shared/metadata/tier.ts'
import { type EpochStart, LeaderEpochs } from '../../records/leader-epochs.ts'
import type { Footer } from '../../tiers/footer.ts'
import { type ListedSegment, newestFirst } from '../../tiers/keys.ts'
import { nullIfDamaged } from '../../tiers/segment-tree.ts'
import { DamagedObject } from '../../tiers/tier-store.ts'
import type { HeldPartition } from '../held-partition.ts'
import { foldersOf, type TierParts } from './tier-parts.ts'

const CANDIDATES_AT_ONCE = 256

export function epochAt(epochs: readonly EpochStart[], offset: number): number | null {
  return new LeaderEpochs(epochs).at(offset)
}

/** True if the log has, or had, all records of the tier. After a clean election it always does. */
export function agrees(held: HeldPartition, { start, end, lastEpoch }: TierRow): boolean {
  if (held.end < end) return false
  return Math.max(start, held.start) >= end || held.epochAt(end - 1) === lastEpoch
}

/** True if the log has another record than the segment at the last offset that both have. */
export function contradicts(held: HeldPartition, { span, epochs }: Footer): boolean {
  const at = Math.min(held.end, span.to) - 1
  const [here, there] = [held.epochAt(at), epochAt(epochs, at)]
  return here !== null && there !== null && here !== there
}

/**
 * Returns the segment that was uploaded last. It passes over one only if the log contradicts it and ends in a later epoch: an unclean
 * election has given that one up. Null: the bucket has none.
 */
export async function newestSegment(
  held: HeldPartition,
  row: TierRow,
  parts: TierParts,
): Promise<{ readonly ref: SegmentRef; readonly footer: Footer } | null> {
  const { store } = parts
  for (
    let some = await candidates(held, row, parts);
    some.length > 0;
    some = await candidates(held, row, parts, some.at(-1))
  )
    for (const segment of some) {
      const ref = await store.refOf(segment).catch(nullIfDamaged)
      const footer = ref && (await store.footer(ref).catch(nullIfDamaged))
      if (footer === null) continue
      if (!contradicts(held, footer) || (held.lastEpoch ?? -1) <= segment.leaderEpoch)
        return { ref: ref!, footer }
    }
  if (row.last === null) return null
  throw new DamagedObject(
    `${store.location} has no segment of this partition, although the metadata names ${row.last.key}. Is it the right bucket?`,
  )
}

/** Returns the newest segments, or those that are older than `behind`. A partition may have more than fit into memory. */
async function candidates(
  held: HeldPartition,
  row: TierRow,
  { store, place }: TierParts,
  behind?: ListedSegment,
): Promise<ListedSegment[]> {
  const newest = (all: ListedSegment[]): ListedSegment[] => all.sort(newestFirst).slice(0, CANDIDATES_AT_ONCE)
  let found: ListedSegment[] = []
  // Objects from before tiered storage was switched off are deleted, though they may still be there.
  const from = row.last === null ? row.number + 1 : 0
  for (const folder of foldersOf(place, { topicId: held.topicId, partition: held.id }))
    for await (const segment of store.list(folder, from)) {
      if (behind === undefined || newestFirst(behind, segment) < 0) found.push(segment)
      if (found.length > 4 * CANDIDATES_AT_ONCE) found = newest(found)
    }
  return newest(found)
}
