import type { Position } from './round.ts'

/** `lag`: records that a group has still to read. `lagMs`: the age of the oldest. `retentionUsed`: how near that is to its deletion. Null: it is not known. */
export type Lag = {
  readonly lag: number | null
  readonly lagMs: number | null
  readonly retentionUsed: number | null
}

export const UNKNOWN_LAG: Lag = { lag: null, lagMs: null, retentionUsed: null }

export type RetentionLimits = Pick<Position, 'retentionMs' | 'uncountedMs' | 'retentionBytesUsed'>

/** Returns the share of its retention that a record of this age has used up: by time or by size, whichever is larger. */
export function retentionUsedBy(
  ageMs: number,
  { retentionMs, uncountedMs = 0, retentionBytesUsed = 0 }: RetentionLimits,
): number {
  const byTime = retentionMs === undefined ? 0 : (ageMs - uncountedMs) / Math.max(1, retentionMs)
  return Math.round(1_000 * Math.max(byTime, retentionBytesUsed)) / 1_000
}

/** Returns the lag of a group from those of its partitions. It is not known if it has committed nothing, or one of them is not. */
export function totalLag(partitions: readonly Lag[]): Lag {
  if (partitions.length === 0) return UNKNOWN_LAG
  // A partition without a leader must not hide the danger in another.
  const retentionUsed = partitions.reduce((most, one) => Math.max(most, one.retentionUsed ?? 0), 0)
  if (partitions.some(({ lag }) => lag === null))
    return { ...UNKNOWN_LAG, retentionUsed: retentionUsed || null }
  return {
    lag: partitions.reduce((sum, { lag }) => sum + lag!, 0),
    lagMs: partitions.reduce((most, { lagMs }) => Math.max(most, lagMs ?? 0), 0),
    retentionUsed,
  }
}
