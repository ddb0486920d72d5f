// How a local log compares with the bucket.

import { adoptionOf, type SegmentRef, type TierRow } from '../../../shared/metadata/tier.ts'
import { type EpochStart, LeaderEpochs } from '../../records/leader-epochs.ts'
import type { Footer } from '../../tiers/footer.ts'
import { folderOf, type ListedSegment, nameIn, newestFirst } from '../../tiers/keys.ts'
import { nullIfDamaged } from '../../tiers/segment-tree.ts'
import type { TierStore } from '../../tiers/tier-store.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { clusterFoldersOf, ownerOf, type TierParts } from './tier-parts.ts'

const CANDIDATES_AT_ONCE = 256
/** Empty segments use numbers up. So many may have been committed since an object that has arrived late. */
const SEALS_MAX = 64

export function epochAt(epochs: readonly EpochStart[], offset: number): number | null {
  return new LeaderEpochs(epochs).at(offset)
}

/** True if the log has, or had, all records of the tier. After a clean election it always does. */
export function agrees(hosted: HostedPartition, { start, end, lastEpoch }: TierRow): boolean {
  if (hosted.end < end) return false
  return Math.max(start, hosted.start) >= end || hosted.epochAt(end - 1) === lastEpoch
}

/** True if the log has another record than the segment at the last offset that both have. */
export function contradicts(hosted: HostedPartition, { span, epochs }: Footer): boolean {
  const at = Math.min(hosted.end, span.to) - 1
  const here = hosted.epochAt(at)
  const there = epochAt(epochs, at)
  return here !== null && there !== null && here !== there
}

export type FoundSegment = { readonly ref: SegmentRef; readonly footer: Footer }

/** Returns {@link TierRow.inherited} for a clone that begins with this row. */
export function inheritedIn(row: TierRow, formerFolders: readonly string[]): Record<string, number> {
  return { ...Object.fromEntries(formerFolders.map(folder => [folder, row.number])), ...row.inherited }
}

/** Returns the offset up to which the log has the records of a tier with these leader epochs. They are all committed. */
export function commonEnd(hosted: HostedPartition, epochs: readonly EpochStart[], tierEnd: number): number {
  const ends = epochs.map(({ epoch }, i) => {
    const here = hosted.endOfEpoch(epoch)
    const isShared = here?.epoch === epoch && hosted.epochAt(here.end - 1) === epoch
    return isShared ? Math.min(here.end, epochs[i + 1]?.start ?? tierEnd, tierEnd) : 0
  })
  return ends.reduce((most, end) => Math.max(most, end), 0)
}

/**
 * Returns the segment in a folder that was uploaded last, if that is a successor of the row's. It passes over one only if the log
 * contradicts it and ends in a later epoch: an unclean election has given that one up. Throws {@link DamagedObject} for one that
 * may have records which the log lacks, unless it `mayBeLost`.
 */
export async function newestSegment(
  hosted: HostedPartition,
  row: TierRow,
  folder: string,
  store: TierStore,
  mayBeLost = false,
): Promise<FoundSegment | null> {
  for (
    let some = await successors(row, folder, store);
    some.length > 0;
    some = await successors(row, folder, store, some.at(-1))
  )
    for (const segment of some) {
      // A log of a later epoch has all of it that counts.
      const isNeeded = !mayBeLost && (hosted.lastEpoch ?? -1) <= segment.leaderEpoch
      const found = await (isNeeded ? open(segment, store) : opened(segment, store))
      if (found === null || found.footer.span.to < row.end) continue
      if (!contradicts(hosted, found.footer) || (hosted.lastEpoch ?? -1) <= segment.leaderEpoch) return found
    }
  return null
}

/** Returns the newest segments that outrank the row's, or those that are older than `behind`. A partition may have more than fit into memory. */
async function successors(
  row: TierRow,
  folder: string,
  store: TierStore,
  behind?: ListedSegment,
): Promise<ListedSegment[]> {
  const newest = (all: ListedSegment[]): ListedSegment[] => all.sort(newestFirst).slice(0, CANDIDATES_AT_ONCE)
  const named = row.last && nameIn(row.last.key)
  let found: ListedSegment[] = []
  // Objects from before tiered storage was switched off are deleted, though they may still be there.
  for await (const segment of store.list(folder, named === null ? row.number + 1 : 0)) {
    const isSuccessor = named === null || newestFirst(segment, named) < 0
    if (isSuccessor && (behind === undefined || newestFirst(behind, segment) < 0)) found.push(segment)
    if (found.length > 4 * CANDIDATES_AT_ONCE) found = newest(found)
  }
  return newest(found)
}

/**
 * Returns the first segment that has the last record which the log has evicted. Its list has the records before that one.
 * `passed`: the keys of those that were looked at before, to which it adds.
 */
export async function segmentAtLocalStart(
  hosted: HostedPartition,
  row: TierRow,
  { store, clusterView }: TierParts,
  passed: Set<string>,
): Promise<FoundSegment | null> {
  const offset = hosted.localStart - 1
  for await (const folder of knownAndForgottenFolders(clusterView, store)) {
    const from = row.inherited?.[folder] ?? Math.max(0, row.number - SEALS_MAX)
    const fitting: (FoundSegment & { readonly name: ListedSegment })[] = []
    for await (const name of store.list(folderOf(folder, ownerOf(hosted)), from)) {
      if (fitting.length > 0 && name.number > fitting[0]!.name.number) break
      const found = passed.has(name.key) ? null : await opened(name, store)
      if (found === null) continue
      const { span, epochs, chunks } = found.footer
      const hasIt = chunks.length > 0 && span.from <= offset && offset < span.to
      if (hasIt && epochAt(epochs, offset) === hosted.epochAt(offset)) fitting.push({ ...found, name })
      else passed.add(name.key)
    }
    // Of several objects with one number, the one that was uploaded last was committed.
    if (fitting.length > 0) return fitting.sort((a, b) => newestFirst(a.name, b.name))[0]!
  }
  return null
}

/** Returns the first successor of the row's segments that has the record before `end`; if none has, the last one before that. */
export async function segmentReaching(
  end: number,
  hosted: HostedPartition,
  row: TierRow,
  { store, clusterView }: TierParts,
): Promise<FoundSegment | null> {
  let furthest: FoundSegment | null = null
  // Only the nearest original has gone on with this history.
  const isClone = adoptionOf(clusterView.image.cluster) !== 'own'
  const folder = isClone ? clusterView.image.cluster.tiers!.formerIds[0]! : clusterFoldersOf(clusterView)[0]!
  for await (const name of store.list(folderOf(folder, ownerOf(hosted)), row.number + 1)) {
    const found = await opened(name, store)
    // The original has deleted the wanted objects since. What it has written later is no part of the snapshots.
    if (found !== null && found.footer.span.from >= end) break
    if (found !== null && found.footer.span.to > (furthest?.footer.span.to ?? row.end)) furthest = found
    if (furthest !== null && furthest.footer.span.to >= end) break
  }
  return furthest
}

/**
 * Metadata that was put back may be from before the cluster chose its folder. Other clones of its name have such folders too, but their
 * records have other leader epochs.
 */
async function* knownAndForgottenFolders(clusterView: ClusterView, store: TierStore): AsyncGenerator<string> {
  const known = clusterFoldersOf(clusterView)
  yield* known
  for (const name of await store.namesIn(''))
    if (name.startsWith(`${clusterView.clusterId}.`) && !known.includes(name)) yield name
}

/** Null: it is damaged. */
export function opened(segment: ListedSegment, store: TierStore): Promise<FoundSegment | null> {
  return open(segment, store).catch(nullIfDamaged)
}

async function open(segment: ListedSegment, store: TierStore): Promise<FoundSegment> {
  const ref = await store.refOf(segment)
  return { ref, footer: await store.footer(ref) }
}
