// What the row of a job tells beyond its list, so that jobs are counted without reading their statuses.
//
// Release 0.6 reads the same rows, and they have no spare number. So the marks are the fraction of a row's turn, which keeps its order.

import { isAt } from '../tracked/attempt.ts'
import { isCancelled, isFinished, isLockedDirectly, type Status } from '../tracked/status.ts'
import type { Row } from './status-table.ts'

export const MARKS = {
  /** Delayed and failed jobs have it, unless release 0.6 has stored them. */
  known: 4,
  /** A delayed job is in a backoff. */
  retrying: 8,
  /** A failed job has no dead letter. Marks of different lists share their bits. */
  noDeadLetter: 8,
  /** An active job has a direct lock. */
  direct: 8,
  /** A ready job has come from the topic. */
  takenIn: 8,
  /** A direct queue has yet to write the dead letter of a failed job. */
  letterDue: 16,
  /** A job scheduler of BullMQ waits for an unfinished job. */
  nextRun: 16,
  /** A note reserves the id of a unique job. Those that release 0.7 has stored lack it. */
  reservesId: 4,
  /** A failed job without a dead letter has one of these two, unless release 0.7 has stored it. That release rounds them away. */
  cancelled: 1,
  notCancelled: 2,
} as const
/** Each set of marks is less than this. */
export const MARK_SETS = 32

/** True if its queue was told that it is dead. A worker may ask for no dead letter, and a job that never had a record has none. */
export function hasDeadLetter({ position, ended }: Status): boolean {
  return position !== undefined && !(ended?.type === 'accept' && isAt(position, ended))
}

export function markedTurnOf(status: Status, isNextRun: boolean): number {
  return status.turn + (marksOf(status) | (isNextRun && !isFinished(status) ? MARKS.nextRun : 0)) / MARK_SETS
}

function marksOf(status: Status): number {
  if (status.list === 'delayed') return MARKS.known | (status.starts > 0 ? MARKS.retrying : 0)
  if (status.list === 'active') return isLockedDirectly(status) ? MARKS.direct : 0
  if (status.list === 'ready') return status.origin === undefined ? 0 : MARKS.takenIn
  if (status.list !== 'failed') return 0
  if (hasDeadLetter(status)) return MARKS.known | (status.isLetterDue ? MARKS.letterDue : 0)
  return MARKS.known | MARKS.noDeadLetter | (isCancelled(status) ? MARKS.cancelled : MARKS.notCancelled)
}

export function marksIn(turn: number): number {
  return Math.floor((turn - Math.floor(turn)) * MARK_SETS)
}

export function isLetterDue({ list, turn }: Row): boolean {
  return list === 'failed' && (marksIn(turn) & MARKS.letterDue) > 0
}
