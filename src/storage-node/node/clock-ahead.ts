/** An answer of the controller. `differenceMs`: this node's time at its arrival, less the time in it. */
export type ClockReading = { readonly differenceMs: number; readonly roundTripMs: number }

/**
 * Returns by how much this node's clock counts as ahead of the controller's, after a reading.
 *
 * The difference includes the time for which the answer was under way, which is between none and all of the round trip. The figure moves
 * only as far as a reading forces it to. Else each slow answer would set the time of the schedules back, and a delay that begins then would
 * end early. In return, the figure can be too low by the time that the quickest heartbeat has taken to the controller.
 */
export function clockAheadAfter(aheadMs: number, { differenceMs, roundTripMs }: ClockReading): number {
  // Both dates are in whole milliseconds, so their difference may be up to one more than the time between them.
  const leastMs = differenceMs - Math.ceil(roundTripMs)
  return Math.max(0, leastMs, Math.min(aheadMs, differenceMs))
}
