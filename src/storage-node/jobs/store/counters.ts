// A record in a queue's topic can lack a status for two reasons. Either its job was removed, and the record
// must not run. Or this queue log is a copy or was restored and never had the job, and the record must run.
// To distinguish the two, the name of each run includes an era, which identifies the term of the leader that
// created the run.

import type { DispatchState } from '../rules/limits.ts'
import type { Minutes } from '../rules/minutes.ts'

const ERAS_KEPT = 8

/**
 * Jobs that had finished by `at` are kept as the worker's `keep` option asked at that time, even beyond the
 * history limits of their queue.
 */
export type KeptByWorker = { readonly at: number; readonly ms?: number | undefined }

export type Counters = {
  /** The last sequence number that was assigned. These numbers name runs, and order the rows of a list. */
  readonly lastTurn: number
  /** The last number that was assigned as a job id. */
  readonly lastId: number
  /** The number of the last record that holds job events. */
  readonly lastEvents: number
  readonly completed: number
  readonly failed: number
  /** The most recent leaders that wrote to this log, oldest first, each with its first sequence number. */
  readonly eras: readonly (readonly [name: string, firstTurn: number])[]
  /** This is absent until the queue has given its first job to a worker. */
  readonly direct?: DispatchState | undefined
  readonly minutes?: { readonly completed?: Minutes; readonly failed?: Minutes } | undefined
  readonly kept?: { readonly completed?: KeptByWorker; readonly failed?: KeptByWorker } | undefined
}

const NONE: Counters = { lastTurn: 0, lastId: 0, lastEvents: 0, completed: 0, failed: 0, eras: [] }

export function countersOfNewLeader(stored: Counters = NONE, era: string): Counters {
  return { ...stored, eras: [...stored.eras.slice(1 - ERAS_KEPT), [era, stored.lastTurn + 1]] }
}

export function eraOf({ eras }: Counters): string {
  return eras.at(-1)![0]
}

/**
 * This uses `join` because V8 keeps a concatenated string as its parts, and then serializes the whole status
 * to JSON on a path that takes twice as long.
 */
export function runOf(counters: Counters, turn: number): string {
  return [eraOf(counters), turn].join('.')
}

/**
 * Returns true if this queue log created the run. In that case the job is gone or has a newer run, unless its
 * status still names this one.
 */
export function isKnownRun({ lastTurn, eras }: Counters, run: string): boolean {
  const [name, text] = run.split('.')
  const turn = Number(text)
  const era = eras.findLast(([, firstTurn]) => firstTurn <= turn)
  return turn <= lastTurn && (era === undefined || era[0] === name)
}
