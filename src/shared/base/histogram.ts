/** Counts values by size. Plain numbers: an observation allocates nothing, so it may stand in a hot path. */
export class Histogram {
  /** Ascending; a value belongs to the first bound that it does not exceed. */
  readonly bounds: readonly number[]
  /** One count for each bound, then one for the values above all bounds. */
  readonly counts: Float64Array
  sum = 0

  constructor(bounds: readonly number[]) {
    this.bounds = bounds
    this.counts = new Float64Array(bounds.length + 1)
  }

  get count(): number {
    return this.counts.reduce((all, count) => all + count)
  }

  observe(value: number): void {
    const { bounds } = this
    let at = 0
    while (at < bounds.length && value > bounds[at]!) at += 1
    this.counts[at]! += 1
    this.sum += value
  }
}

/** Bounds in milliseconds: from the sync of a fast disk to a request that nobody waits for any more. */
export const LATENCY_BOUNDS_MS = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000,
]
