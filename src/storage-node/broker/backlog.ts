import type { LocalPartition } from './local-partition.ts'
import { ageOf, lagFrom, nextRecord } from './positions.ts'

/** `unread`: the records from an offset on that a reader gets. `ageMs`: of the first of them. */
export type LogBacklog = {
  readonly unread: number
  readonly ageMs: number
  readonly waitsForTransaction: boolean
}

/** `end`: the reader sees the records before this offset. */
export async function backlogFrom(
  hosted: LocalPartition,
  next: number,
  end: number,
  now: number,
): Promise<LogBacklog> {
  const first = await nextRecord(hosted, next, now)
  const undecided = end < hosted.highWatermark ? await lagFrom(hosted, await nextRecord(hosted, end, now)) : 0
  const waitsForTransaction = undecided > 0
  if (first === null || first.offset >= end) return { unread: 0, ageMs: 0, waitsForTransaction }
  const unread = Math.max(1, (await lagFrom(hosted, first)) - undecided)
  return { unread, ageMs: Math.round(ageOf(hosted, first, now)), waitsForTransaction }
}
