import type { Position } from './round.ts'

/** `lag`: records that a group has still to read. `lagMs`: the age of the oldest. Null: it is not known. */
export type Lag = { readonly lag: number | null; readonly lagMs: number | null }

export const UNKNOWN_LAG: Lag = { lag: null, lagMs: null }

/** Returns the records behind an offset, as the leader has counted them. Leaders of earlier releases tell only whether there are any. */
export function recordsBehind({ lag, ageMs, end }: Position, offset: number): number {
  return lag ?? (ageMs === 0 ? 0 : Math.max(0, end - offset))
}

/** Returns the lag of a group from those of its partitions. It is not known if it has committed nothing, or one of them is not. */
export function totalLag(partitions: readonly Lag[]): Lag {
  if (partitions.length === 0 || partitions.some(({ lag }) => lag === null)) return UNKNOWN_LAG
  return {
    lag: partitions.reduce((sum, { lag }) => sum + lag!, 0),
    lagMs: partitions.reduce((most, { lagMs }) => Math.max(most, lagMs ?? 0), 0),
  }
}
