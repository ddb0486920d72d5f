/** What a retention keeps. */
export type Kept = {
  /** Records from this time on, in epoch milliseconds. */
  readonly since: number
  /** True: also records with an older timestamp that have come to this node since then. */
  readonly countsArrival?: boolean
  readonly bytesMax: number
}

/** True if records with these times are young enough to stay. */
export function isRecent(
  { since, countsArrival }: Kept,
  timestamp: number,
  arrivedAt: number | undefined,
): boolean {
  return timestamp >= since || (countsArrival === true && arrivedAt !== undefined && arrivedAt >= since)
}
