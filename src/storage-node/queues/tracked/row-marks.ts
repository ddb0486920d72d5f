// What the row of a job tells beyond its list, so that jobs are counted without reading their statuses.
//
// Release 0.6 reads the same rows, and they have no spare number. So the marks are the fraction of a row's turn, which keeps its order.

import { isAt } from './attempt.ts'
import type { Status } from './status.ts'

export const MARKS = {
  /** Delayed and failed jobs have it, unless release 0.6 has stored them. */
  known: 1,
  /** A delayed job is in a backoff. */
  retrying: 2,
  /** A failed job has no dead letter. No row has both marks, so they share a bit. */
  noDeadLetter: 2,
  /** A job scheduler of BullMQ waits for it. */
  nextRun: 4,
} as const

/** Each set of marks is less than this. */
export const MARK_SETS = 8

/** True if its queue was told that it is dead. A worker may ask for no dead letter, and a job that never had a record has none. */
export function hasDeadLetter({ position, ended }: Status): boolean {
  return position !== undefined && !(ended?.type === 'accept' && isAt(position, ended))
}

export function markedTurnOf(status: Status, isNextRun: boolean): number {
  return status.turn + (marksOf(status) | (isNextRun ? MARKS.nextRun : 0)) / MARK_SETS
}

function marksOf(status: Status): number {
  if (status.list === 'delayed') return MARKS.known | (status.starts > 0 ? MARKS.retrying : 0)
  return status.list === 'failed' ? MARKS.known | (hasDeadLetter(status) ? 0 : MARKS.noDeadLetter) : 0
}

export function marksIn(turn: number): number {
  return Math.floor((turn - Math.floor(turn)) * MARK_SETS)
}
