/** An answer of the controller. `differenceMs`: this node's time at its arrival, less the time in it. */
export type ClockReading = { readonly differenceMs: number; readonly roundTripMs: number }

/** Both clocks are read in whole milliseconds. */
const ROUNDING_MS = 1

/**
 * Returns by how much this node's clock counts as ahead of the controller's, after a reading.
 *
 * The difference includes the time for which the answer was under way, which may be all of the round trip. So the figure rises only if
 * the round trip cannot explain the reading. Else each slow answer would set the time of the schedules back, and a delay that begins
 * then would end early.
 */
export function clockAheadAfter(aheadMs: number, { differenceMs, roundTripMs }: ClockReading): number {
  const isFurtherAhead = differenceMs - roundTripMs - ROUNDING_MS > aheadMs
  return isFurtherAhead ? differenceMs : Math.max(0, Math.min(aheadMs, differenceMs))
}
