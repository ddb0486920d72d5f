/** When the id of a unique job is taken. Times are epoch milliseconds. */

import { assert } from '../../../shared/base/assert.ts'
import { isFinished, type Status, wasSentPlain } from '../../queues/tracked/status.ts'
import type { FinishedResult } from '../workers/leaders.ts'
import type { Delivered, MarkerState, OwnState, UniqueState } from './own-records.ts'

/** The job of an id that is taken until it is finished is checked this often, so that its marker does not stay for ever. */
export const CHECK_MS = 3_600_000

/** A retry of a dead job has this long between taking the id and making the job available. */
const REOPEN_MS = 30_000
/** Of its room, a schedule leaves this much to the others at its node. */
const RESERVED_PART = 0.1

/** Never a guess: a job whose leader does not answer may be finished or not. */
export type IdVerdict = 'free' | 'duplicate' | 'unknown'

/** All that can hold one id. */
export type IdHolders = {
  /** What the plain job that waits with it says, or its marker. */
  readonly plain: IdVerdict
  readonly status: Status | undefined
  /** When the reservation of a tracked job ends. */
  readonly reservedUntil: number
}

/**
 * Says whether a unique job may take an id, be it plain or tracked. `runId`: of a dead job that is retried, which its own status
 * does not keep out.
 */
export function verdictOnId(
  { plain, status, reservedUntil }: IdHolders,
  now: number,
  runId?: string,
): IdVerdict {
  if (reservedUntil > now) return 'duplicate'
  // The marker speaks for a job that was sent plain. Else its id would be taken for longer only because a worker has begun it.
  if (status === undefined || isFinished(status) || wasSentPlain(status)) return plain
  return runId !== undefined && status.runId === runId ? plain : 'duplicate'
}

export function markerAfter(state: UniqueState, position: Delivered, now: number): MarkerState {
  return { ...state, ...position, kind: 'marker', until: now + (state.forMs ?? CHECK_MS) }
}

/** The jobs that must be finished before a marker goes. */
export function positionsIn({ earlier = [], partition, offset }: MarkerState): Delivered[] {
  return offset < 0 ? [] : [...earlier, { partition, offset }]
}

/** Returns the marker of a dead job that is retried. `isReopened` false: it is still dead. */
export function markerOfRetry(
  state: Pick<UniqueState, 'sendId' | 'queue'>,
  position: Delivered,
  isReopened: boolean,
  now: number,
): MarkerState {
  const marker = markerAfter({ kind: 'unique', ...state, forMs: null }, position, now)
  return isReopened ? marker : { ...marker, reopensBy: now + REOPEN_MS }
}

/** True if the record that has an id is of the very job that wants it. A retry then writes its marker anew, and a send is a repeat. */
export function isSameJob(holder: OwnState | null, wanted: UniqueState | MarkerState): boolean {
  if (holder?.kind !== 'unique' && holder?.kind !== 'marker') return false
  if (holder.sendId === wanted.sendId) return true
  if (holder.kind !== 'marker' || wanted.kind !== 'marker') return false
  return holder.partition === wanted.partition && holder.offset === wanted.offset
}

/** `finished`: what the queue says of its job; undefined: it was not asked, since the id is taken for a time. */
export function verdictOf(marker: MarkerState, finished: FinishedResult | undefined, now: number): IdVerdict {
  assert(
    (marker.forMs === null) === (finished !== undefined),
    'the queue is asked about untilDone, and only that',
  )
  if (finished === undefined) return marker.until <= now ? 'free' : 'duplicate'
  if (finished === 'finished') return now < (marker.reopensBy ?? 0) ? 'unknown' : 'free'
  return finished === 'unfinished' ? 'duplicate' : 'unknown'
}

/**
 * Returns for how many more ids a schedule has room. Alone at its node it may have `idsMax`. The ids of the others count a little
 * less than its own, so none can take the last room, and all together have at most a ninth more. The result is negative beyond the limit.
 */
export function roomLeft(idsMax: number, own: number, others: number): number {
  assert(own >= 0 && others >= 0, 'ids are counted')
  return Math.floor(idsMax - own - (1 - RESERVED_PART) * others)
}
