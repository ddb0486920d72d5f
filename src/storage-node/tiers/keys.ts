// The key of a remote segment is `folder/topicId/partition/number-leaderEpoch-attempt-random`. Keys sort by their numbers.
// That of a replacement ends with `r-to-from-leaderEpoch-random`. Those sort behind the segments, by the ends of their offsets.

import type { OffsetRange } from '../../shared/metadata/tier.ts'
import type { LogOwner } from '../records/records-parts.ts'

/** `attempt` grows within a leader epoch. */
export type SegmentName = { readonly number: number; readonly leaderEpoch: number; readonly attempt: number }
export type ListedSegment = SegmentName & { readonly key: string; readonly bytes: number }

export type ReplacementName = OffsetRange & { readonly leaderEpoch: number }
export type ListedReplacement = ReplacementName & { readonly key: string; readonly bytes: number }

/** Beside the folders of topics: nodes try the bucket out in it. */
export const CHECKS_FOLDER = 'checks'

const DIGITS = 12
const OFFSET_DIGITS = 16

/** Sorts behind all segments, and before all replacements. */
export const REPLACEMENTS = 'r-'

export function folderOf(clusterFolder: string, { topicId, partition }: LogOwner): string {
  return `${clusterFolder}/${topicId}/${partition}`
}

/** Returns the folder of the cluster in which an object lies. */
export function clusterFolderIn(key: string): string {
  return key.slice(0, key.indexOf('/'))
}

/** Returns the folder of the partition in which an object lies. */
export function folderIn(key: string): string {
  return key.slice(0, key.lastIndexOf('/'))
}

/** Returns a text that sorts before all names with this number, and behind those with lower ones. */
export function numberText(number: number): string {
  return String(Math.max(0, number)).padStart(DIGITS, '0')
}

export function keyOf(folder: string, { number, leaderEpoch, attempt }: SegmentName, random: string): string {
  return `${folder}/${numberText(number)}-${leaderEpoch}-${attempt}-${random.slice(0, 8)}`
}

/** Null: the object is somebody else's, and stays. */
export function nameIn(key: string): SegmentName | null {
  const [, number, leaderEpoch, attempt] = /\/(\d{12})-(\d+)-(\d+)-[0-9a-f]{8}$/.exec(key) ?? []
  if (number === undefined) return null
  return { number: Number(number), leaderEpoch: Number(leaderEpoch), attempt: Number(attempt) }
}

/** Sorts the segment that was uploaded last to the front. */
export function newestFirst(a: SegmentName, b: SegmentName): number {
  return b.leaderEpoch - a.leaderEpoch || b.number - a.number || b.attempt - a.attempt
}

/** Returns a text that sorts before all replacements that end at this offset or later, and behind the others. */
export function replacementsFrom(to: number): string {
  return `${REPLACEMENTS}${String(to).padStart(OFFSET_DIGITS, '0')}`
}

export function replacementKeyOf(
  folder: string,
  { from, to, leaderEpoch }: ReplacementName,
  random: string,
): string {
  return `${folder}/${replacementsFrom(to)}-${from}-${leaderEpoch}-${random.slice(0, 8)}`
}

export function parseReplacementName(key: string): ReplacementName | null {
  const [, to, from, leaderEpoch] = /\/r-(\d{16})-(\d+)-(\d+)-[0-9a-f]{8}$/.exec(key) ?? []
  return to === undefined ? null : { from: Number(from), to: Number(to), leaderEpoch: Number(leaderEpoch) }
}
