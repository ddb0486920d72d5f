// A producer keeps its id when its address comes to lead to another cluster: after a migration, a restore or a fresh start. If that
// cluster gave the same id to somebody else, each would have its records dropped as the other's duplicates. So ids count from the time.

const IDS_PER_MS = 1_000
/** Ids that count from the time are above this, since 2001. Ids that count from 0 never get there. */
const FIRST_UNIQUE_ID = 10 ** 15
/** A clock that is centuries ahead must not take the ids beyond the safe integers. */
const LAST_START = 8 * 10 ** 15

/** Returns the lowest id of a block that is given out at this time, in epoch milliseconds. */
export function firstProducerIdAt(time: number): number {
  return Math.min(Math.max(Math.floor(time) * IDS_PER_MS, FIRST_UNIQUE_ID), LAST_START)
}

/** Returns false for an id that another cluster may have given out too. */
export function isUniqueProducerId(id: number): boolean {
  return id >= FIRST_UNIQUE_ID
}
