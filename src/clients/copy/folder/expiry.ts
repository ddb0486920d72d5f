// What `--keep` deletes, and how it says so.

import { counted } from '../../../shared/base/counted.ts'
import { sizeText } from '../../../shared/base/size-text.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { type Config, nameOf, rangeText } from '../ends.ts'
import { isCompacted } from '../topic-plan.ts'
import type { LogFile, SavedPartition } from './manifest.ts'

export type KeepRules = {
  /** Files whose records are all older are deleted. Left out: none ever is. */
  readonly keepMs?: number | undefined
  /** True: no file is deleted while the source has one of its offsets. */
  readonly keepsWhileAtSource?: boolean | undefined
}

const ADVICE = '--keep-while-at-source spares them'

/** Returns the time before which files of a topic expire, or null. An old file of a compacted topic may have the only value of a key. */
export function expiryTime(config: Config, { keepMs }: KeepRules, now: number): number | null {
  return keepMs === undefined || isCompacted(config) ? null : now - keepMs
}

/** Returns the first files of a partition, as far as they have expired. The last one stays: it holds the end offset. */
export function expiredFiles(
  { files }: SavedPartition,
  before: number,
  sourceStart: number,
  { keepsWhileAtSource }: KeepRules,
): LogFile[] {
  const kept = files.findIndex(({ newest, madeAt }, i) => {
    const next = files[i + 1]
    return (
      next === undefined || (newest ?? madeAt) >= before || (keepsWhileAtSource && next.base > sourceStart)
    )
  })
  return files.slice(0, Math.max(0, kept))
}

/** `expired`: some files from the start of `saved`, which still has them. */
export function deletionText(
  place: TopicPartition,
  saved: SavedPartition,
  expired: readonly LogFile[],
  { sourceStart, verb }: { readonly sourceStart: number; readonly verb: 'deletes' | 'would delete' },
): string {
  const [from, to] = [expired[0]!.base, saved.files[expired.length]!.base]
  const bytes = expired.reduce((sum, file) => sum + file.bytes, 0)
  const what = `${nameOf(place)}: --keep ${verb} the ${rangeText({ from, to })} from the backup (${counted(expired.length, 'file')}, ${sizeText(bytes)})`
  if (sourceStart >= to) return what
  const atSource = rangeText({ from: Math.max(from, sourceStart), to })
  return `${what}. Warning: the source still keeps the ${atSource}, and no later run copies them again. ${ADVICE}`
}

/** For a dry run, which cannot know the files that the run would write. */
export function oldRecordsText(topic: string, oldest: number): string {
  return `${topic}: the source keeps records from ${timeText(oldest)}, which is longer ago than --keep allows. Their files are deleted from the backup as soon as they are closed. ${ADVICE}`
}
