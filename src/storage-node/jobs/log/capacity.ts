import { assert } from '../../../shared/base/assert.ts'

/** Of its space, a queue log leaves this much to the others at its node. */
const RESERVED_PART = 0.1

/**
 * Returns for how many more ids a queue log has space. Alone at its node it may have `idsMax`. The ids of the others count a little
 * less than its own, so none can take the last space, and all together have at most a ninth more. The result is negative beyond the limit.
 */
export function capacityLeft(idsMax: number, own: number, others: number): number {
  assert(own >= 0 && others >= 0, 'ids are counted')
  return Math.floor(idsMax - own - (1 - RESERVED_PART) * others)
}
