import { assert } from '../../../shared/base/assert.ts'

/** Of its room, a schedule leaves this much to the others at its node. */
const RESERVED_PART = 0.1

/**
 * Returns for how many more ids a schedule has room. Alone at its node it may have `idsMax`. The ids of the others count a little
 * less than its own, so none can take the last room, and all together have at most a ninth more. The result is negative beyond the limit.
 */
export function roomLeft(idsMax: number, own: number, others: number): number {
  assert(own >= 0 && others >= 0, 'ids are counted')
  return Math.floor(idsMax - own - (1 - RESERVED_PART) * others)
}
