// How many events of a key may be jobs at one time. A key that has more is *parked*: its further events stay in the topic, and the cursor
// reads on for the other keys. So memory grows with the number of keys, and not with their backlogs.

import { freeSlotsOf, type KeyRules, type KeyStop, type LaneState, NO_KEY, rateOf } from './lane.ts'

export type ParkingLimits = {
  /** The waiting jobs that all keys share, and the most that one key gets of those. Each gets one at least. */
  readonly jobs: { readonly shared: number; readonly most: number }
  /** A key with so many jobs in a backoff gets no further ones. */
  readonly retrying: number
  /** The sequence numbers that are kept for parked events, in case a send has to wait for them. */
  readonly turns: number
}

export type KeyLoad = LaneState & {
  readonly waiting: number
  readonly takenIn: number
  readonly stop: KeyStop | null
  readonly isBehindParked: boolean
}

/** `keys`: how many the queue has now. */
export type Parking = { readonly rules: KeyRules; readonly limits: ParkingLimits; readonly keys: number }

/** A fair queue reads on until the jobs of so many keys could begin. */
const OPEN_KEYS_MAX = 10_000

/** Returns how many more events the cursor may take before it pauses. `open`: the keys whose events could begin, and those jobs. */
export function readCapacityOf(
  { isFair }: KeyRules,
  open: { openKeys: number; openTakenIn: number },
  readyMax: number,
): number {
  return isFair ? OPEN_KEYS_MAX - open.openKeys : readyMax - open.openTakenIn
}

/** A key that fills many slots gets more, or its workers would wait for the topic. A dead job that holds its key counts as one of its jobs. */
function quotaOf({ limits, keys }: Parking, { keyHash, running, retrying, stop }: KeyLoad): number {
  const { shared, most } = limits.jobs
  if (keyHash !== NO_KEY && retrying >= limits.retrying) return 0
  const share = Math.max(1, Math.min(most, Math.floor(shared / Math.max(1, keys))))
  return share + 2 * running - Number(stop === 'dead')
}

/** True if the next event of a key is to be parked. `added`: its jobs that the lane does not have yet. */
export function isOverQuota(parking: Parking, lane: KeyLoad, added: number): boolean {
  const { rules } = parking
  // Where jobs begin in their order and nothing holds this key, its backlog is ahead of the others by right.
  const isLimited =
    lane.stop !== null || Number.isFinite(freeSlotsOf(rules, lane)) || rateOf(rules, lane) !== null
  return (rules.isFair || isLimited) && lane.takenIn + added >= quotaOf(parking, lane)
}

/** True if the parked events of a key need the sequence numbers that were kept for them, since a send may wait behind. */
export function needsKeptTurns({ isOrdered }: KeyRules, { keyHash, waiting, takenIn }: KeyLoad): boolean {
  return isOrdered && keyHash !== NO_KEY && waiting > takenIn
}

/** Returns how many parked events of a key may become jobs now. `turns`: how many sequence numbers were kept for them. */
export function refillOf(parking: Parking, lane: KeyLoad, turns: number): number {
  const { rules } = parking
  const space = Math.max(0, quotaOf(parking, lane) - lane.takenIn)
  if (!needsKeptTurns(rules, lane)) return space
  // The same numbers serve again and again. So no earlier job of the key may be left that could come back to its place.
  const isClear =
    lane.running + lane.retrying + lane.suspended === 0 && !(rules.deadHoldsKey && lane.holders > 0)
  return lane.isBehindParked && isClear ? Math.min(turns, Math.max(1, space)) : 0
}

/** True if a reader should go back for a key. Others with space get their events when it passes them anyway. */
export function runsLow(parking: Parking, lane: KeyLoad): boolean {
  const space = refillOf(parking, lane, Number.POSITIVE_INFINITY)
  return space > 0 && (space >= lane.takenIn || needsKeptTurns(parking.rules, lane))
}
