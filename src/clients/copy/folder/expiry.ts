// What `--keep` deletes, and how it says so.

import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import { sizeText } from '../../../shared/base/size-text.ts'
import { type Config, nameOf, rangeText } from '../ends.ts'
import { isCompacted } from '../topic-plan.ts'
import type { Located } from './file-pages.ts'

export type KeepRules = {
  /** Files whose records are all older are deleted. Left out: none ever is. */
  readonly keepMs?: number | undefined
  /** True: a file is deleted even while the source has one of its offsets. */
  readonly deletesWhileAtSource?: boolean | undefined
}

const ADVICE = 'Without --delete-while-at-source they stay'

/** Returns the time before which files of a topic expire, or null. An old file of a compacted topic may have the only value of a key. */
export function expiryTime(config: Config, { keepMs }: KeepRules, now: number): number | null {
  return keepMs === undefined || isCompacted(config) ? null : now - keepMs
}

/** The first files of a partition. `next`: the first that stays. */
export type Expired = {
  readonly next: Located
  readonly bases: readonly number[]
  readonly bytes: number
  readonly sourceStart: number
}

/** Returns the files that have expired; null: none. The last one stays: it holds the end offset. */
export async function expiredFiles(
  files: AsyncIterable<Located>,
  {
    before,
    sourceStart,
    deletesWhileAtSource,
  }: KeepRules & { readonly before: number; readonly sourceStart: number },
  most: number,
): Promise<Expired | null> {
  const bases: number[] = []
  let bytes = 0
  for await (const next of files) {
    const { saved, file, end } = next
    const stays =
      file.base === saved.files.at(-1)!.base ||
      (file.newest ?? file.madeAt) >= before ||
      (!deletesWhileAtSource && end > sourceStart)
    if (stays || bases.length >= most) return bases.length === 0 ? null : { next, bases, bytes, sourceStart }
    bases.push(file.base)
    bytes += file.bytes
  }
  return null
}

/** The partition still has the files. */
export function deletionText(
  { next, bases, bytes, sourceStart }: Expired,
  verb: 'deletes' | 'would delete',
): string {
  const from = next.saved.start
  const to = next.file.base
  const what = `${nameOf(next.place)}: --keep ${verb} the ${rangeText({ from, to })} from the backup (${counted(bases.length, 'file')}, ${sizeText(bytes)})`
  if (sourceStart >= to) return what
  const atSource = rangeText({ from: Math.max(from, sourceStart), to })
  return `${what}. Warning: the source still keeps the ${atSource}, and no later run copies them again. ${ADVICE}`
}

/** For a dry run, which cannot know the files that the run would write. */
export function oldRecordsText(topic: string, oldest: number): string {
  return `${topic}: the source keeps records from ${timeText(oldest)}, which is longer ago than --keep allows. Their files are deleted from the backup as soon as they are closed. ${ADVICE}`
}
