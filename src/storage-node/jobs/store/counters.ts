// A record in the queue may have no status for two reasons. Its job was removed, or this schedule is a copy or was restored, and
// has never had it. In the first case the record must not run, and in the second it must. So a run names its leader's era.

import type { DispatchState } from '../rules/limits.ts'
import type { Minutes } from '../rules/minutes.ts'

const ERAS_KEPT = 8

/** The jobs that had finished by `at` are kept as a worker has asked then, also beyond the history of their queue. */
export type KeptByWorker = { readonly at: number; readonly ms?: number | undefined }

export type Counters = {
  /** The last number that a run or a turn has got. */
  readonly lastTurn: number
  /** The last number that a job has got as its id. */
  readonly lastId: number
  /** The number of the last record with events. */
  readonly lastEvents: number
  readonly completed: number
  readonly failed: number
  /** The last leaders that have written, the oldest first, each with its first turn. */
  readonly eras: readonly (readonly [name: string, firstTurn: number])[]
  /** Left out: its queue has handed out no job yet. */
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

/** V8 keeps a text that was concatenated as its parts, and then makes the JSON of the whole status on a path that takes twice as long. */
export function runOf(counters: Counters, turn: number): string {
  return [eraOf(counters), turn].join('.')
}

/** True if this log has made the run. Then its job is gone or has a newer one, unless the status still names it. */
export function isKnownRun({ lastTurn, eras }: Counters, run: string): boolean {
  const [name, text] = run.split('.')
  const turn = Number(text)
  const era = eras.findLast(([, firstTurn]) => firstTurn <= turn)
  return turn <= lastTurn && (era === undefined || era[0] === name)
}
