/** A consumer has fetched from `from`, when the log began only at `to`. */
export type MissedRead = { readonly from: number; readonly to: number }

/** Longer than the longest pause between two rounds of a metadata node, and than consumers usually take to commit. */
const KEPT_MS = 600_000
const READS_MAX = 16

/**
 * The newest fetches of a partition that asked for deleted records. A running consumer then skips them and commits within seconds, so
 * afterwards nothing else shows that its group has lost them.
 */
export class MissedReads {
  #reads: (MissedRead & { readonly at: number })[] = []

  note({ from, to }: MissedRead, now: number): void {
    // A client that repeats its fetch must not push the others out.
    const others = this.#reads.filter(one => one.from !== from)
    this.#reads = [...others, { from, to, at: now }].slice(-READS_MAX)
  }

  recent(now: number): MissedRead[] {
    return this.#reads.filter(({ at }) => now - at < KEPT_MS).map(({ from, to }) => ({ from, to }))
  }
}
