// A dead letter is written before its job is finished in the queue, so the job is in both for a moment.

import { DmqError } from '../../../shared/base/errors.ts'
import type { DyingJobs } from '../../../shared/protocol/peers/queue-messages.ts'
import type { SearchBudget } from '../newest-records.ts'
import type { RecordAccess } from '../record-access.ts'
import { type DeadSearch, isInRanges, searchDead } from './dead-jobs.ts'
import { deathTimeOf, type Letter, letterIn } from './letter.ts'

/** The letters that are meant are the newest, so this is rarely used up. A limit of time would make a busy node count them twice. */
const BUDGET: SearchBudget = { bytes: 32 * 1024 * 1024, ms: Number.POSITIVE_INFINITY }
/** A new leader may write the letter of a death that another has timed. */
const CLOCKS_MS = 250

const nameOf = ({ topic, partition }: Pick<Letter, 'topic' | 'partition'>): string => `${partition} ${topic}`

/** Counts the dead letters of these jobs. `ends`: by partition, the offset up to which all dead letters were counted. */
export async function countWrittenLetters(
  records: RecordAccess,
  letters: Pick<DeadSearch, 'queue' | 'letterTopic'>,
  ends: readonly number[],
  dyingJobs: readonly DyingJobs[],
): Promise<number> {
  const open = new Map(dyingJobs.map(jobs => [nameOf(jobs), jobs]))
  const isDying = (letter: Letter): boolean =>
    isInRanges(open.get(nameOf(letter))?.ranges ?? [], letter.offset)
  // A partition writes its letters in the order of their deaths. So none of its dying jobs lies behind the letter of an earlier death.
  const isEarlier = (letter: Letter): boolean => deathTimeOf(letter) < (open.get(nameOf(letter))?.since ?? 0)
  const isWanted = (letter: Letter): boolean => isDying(letter) || isEarlier(letter)
  const before = ends.map((end, partition) => `${partition}:${end}`).join()
  const since = Math.min(...dyingJobs.map(jobs => jobs.since)) - CLOCKS_MS
  let count = 0
  try {
    const search = await searchDead(records, { ...letters, isWanted, before }, BUDGET)
    for await (const { headers } of search.read(() => since)) {
      const letter = letterIn(letters.queue, headers)!
      if (isEarlier(letter)) open.delete(nameOf(letter))
      else if (isDying(letter)) count += 1
      if (open.size === 0) break
    }
  } catch (error) {
    // The other counts of a queue must not depend on a read of its dead letters.
    if (!(error instanceof DmqError)) throw error
  }
  return count
}
