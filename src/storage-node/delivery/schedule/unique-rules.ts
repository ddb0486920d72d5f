/** When the id of a unique job is taken. Times are epoch milliseconds. */

import { assert } from '../../../shared/base/assert.ts'
import type { FinishedResult } from '../workers/leaders.ts'
import type { Delivered, MarkerState, UniqueState } from './own-records.ts'

/** The job of an id that is taken until it is finished is checked this often, so that its marker does not stay for ever. */
export const CHECK_MS = 3_600_000

/** Of its room, a schedule leaves this much to the others at its node. */
const RESERVED_PART = 0.1

/** Never a guess: a job whose leader does not answer may be finished or not. */
export type IdVerdict = 'free' | 'duplicate' | 'unknown'

export function markerAfter(state: UniqueState, position: Delivered, now: number): MarkerState {
  return { ...state, ...position, kind: 'marker', until: now + (state.forMs ?? CHECK_MS) }
}

/** `finished`: what the queue says of its job; undefined: it was not asked, since the id is taken for a time. */
export function verdictOf(marker: MarkerState, finished: FinishedResult | undefined, now: number): IdVerdict {
  assert(
    (marker.forMs === null) === (finished !== undefined),
    'the queue is asked about untilDone, and only that',
  )
  if (finished === undefined) return marker.until <= now ? 'free' : 'duplicate'
  if (finished === 'finished') return 'free'
  return finished === 'unfinished' ? 'duplicate' : 'unknown'
}

/**
 * Returns for how many more ids a schedule has room. Alone at its node it may have `idsMax`. The ids of the others count a little
 * less than its own, so none can take the last room, and all together have at most a ninth more.
 */
export function roomLeft(idsMax: number, own: number, others: number): number {
  assert(own >= 0 && others >= 0, 'ids are counted')
  return Math.max(0, Math.floor(idsMax - own - (1 - RESERVED_PART) * others))
}
