// The key of a remote segment is `cluster/topicId/partition/number-leaderEpoch-attempt-random`. Keys sort by their numbers.

import type { LogOwner } from '../records/records-parts.ts'

/** `attempt` grows within a leader epoch. */
export type SegmentName = { readonly number: number; readonly leaderEpoch: number; readonly attempt: number }
export type ListedSegment = SegmentName & { readonly key: string; readonly bytes: number }

/** Beside the folders of topics: nodes try the bucket out in it. */
export const CHECKS_FOLDER = 'checks'

const DIGITS = 12

export function folderOf(clusterId: string, { topicId, partition }: LogOwner): string {
  return `${clusterId}/${topicId}/${partition}`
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
