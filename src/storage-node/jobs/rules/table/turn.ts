// How the *turn* of a row is packed. It is one number, since releases store and read it as that. Its whole part orders the rows with one
// sort key, and its fraction has *marks*, by which jobs are counted without reading their statuses. Only this folder can look into it.

import {
  hasChosenJobId,
  hasDeadLetter,
  isCancelled,
  isFinished,
  isRetrying,
  type Status,
  sortKeyOf,
} from '../status.ts'
import type { List, Placing, Row } from './status-table.ts'

export const MARKS = {
  /** Delayed and failed jobs have it, unless release 0.6 has stored them. */
  known: 8,
  /** A delayed job is in a backoff. */
  retrying: 16,
  /** A failed job has no dead letter. Marks of different lists share their bits. */
  noDeadLetter: 16,
  /** A ready job has come from the topic. */
  takenIn: 16,
  /** The dead letter of a failed job is not written yet. */
  letterDue: 32,
  /** A job scheduler of BullMQ waits for an unfinished job. */
  nextRun: 32,
  /** A link has an order for its child. */
  hasOrder: 32,
  /** A note reserves the id of a unique job. Those that release 0.7 has stored lack it. */
  reservesId: 8,
  /** A failed job without a dead letter has one of these two, unless release 0.7 has stored it. That release rounds them away. */
  cancelled: 2,
  notCancelled: 4,
  /** A failed job holds its key. */
  holdsKey: 1,
  /** A delayed job sleeps, or waits for a signal. */
  suspended: 1,
  /** A completed job of BullMQ keeps its chosen id taken. */
  keepsId: 1,
} as const
/** Each set of marks is less than this. */
export const MARK_SETS = 64

declare const PACKED: unique symbol
export type Turn = { readonly [PACKED]: true }

/** `whole`: what one of the functions below reads. */
export function turnOf(whole: number, marks = 0): Turn {
  return (whole + marks / MARK_SETS) as unknown as Turn
}

export function numberOf(turn: Turn): number {
  return turn as unknown as number
}

/** Of a job, a barrier or an order; of a link, its index. It is negative for a job that goes first in its list. */
export function sequenceOf(turn: Turn): number {
  return Math.floor(numberOf(turn))
}

/** Of a client: the number of its last request. */
export const requestOf: (turn: Turn) => number = numberOf

/** Of events: when they were stored. Of a key's rate: when its next job may begin, in microseconds. */
export const timeOf: (turn: Turn) => number = numberOf

export function marksOf(turn: Turn): number {
  return Math.floor((numberOf(turn) - sequenceOf(turn)) * MARK_SETS)
}

export function hasMark(turn: Turn, mark: number): boolean {
  return (marksOf(turn) & mark) > 0
}

/** Compares two sequence numbers, of which each may be that of a job which goes first. */
export function isOlder(a: number, b: number): boolean {
  return Math.abs(a) < Math.abs(b)
}

export function placingOfJob(status: Status, isNextRun: boolean): Placing {
  const marks = marksOfJob(status) | (isNextRun && !isFinished(status) ? MARKS.nextRun : 0)
  return {
    list: status.list,
    sortKey: sortKeyOf(status),
    turn: turnOf(status.turn, marks),
    keyHash: status.keyHash ?? 0,
  }
}

function marksOfJob(status: Status): number {
  if (status.list === 'delayed')
    return MARKS.known | (status.wait ? MARKS.suspended : isRetrying(status) ? MARKS.retrying : 0)
  if (status.list === 'ready') return status.origin === undefined ? 0 : MARKS.takenIn
  if (status.list === 'completed') return hasChosenJobId(status) ? MARKS.keepsId : 0
  if (status.list !== 'failed') return 0
  const marks = MARKS.known | (status.holdsKey ? MARKS.holdsKey : 0)
  if (hasDeadLetter(status)) return marks | (status.isLetterDue ? MARKS.letterDue : 0)
  return marks | MARKS.noDeadLetter | (isCancelled(status) ? MARKS.cancelled : MARKS.notCancelled)
}

export function isLetterDue({ list, turn }: Row): boolean {
  return list === 'failed' && hasMark(turn, MARKS.letterDue)
}

/** Returns a placing as the header of its record has it. */
export function placingText({ list, sortKey, turn, keyHash }: Placing): string {
  const text = `${list} ${sortKey} ${turn === undefined ? 0 : numberOf(turn)}`
  return keyHash ? `${text} ${keyHash}` : text
}

export function placingInText(text: string): Placing {
  const [list, sortKey, turn, keyHash = 0] = text.split(' ')
  return {
    list: list as List,
    sortKey: Number(sortKey),
    turn: turnOf(Number(turn)),
    keyHash: Number(keyHash),
  }
}
