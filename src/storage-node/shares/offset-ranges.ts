import { assert } from '../../shared/base/assert.ts'
import { lowerBound } from '../../shared/base/lower-bound.ts'

export const RANGES_MAX = 10_000
/** The memory of one. */
export const RANGE_BYTES = 48

/** The offsets from `first` up to `end`. */
export type OffsetRange = { readonly first: number; readonly end: number }

/** A set of offsets. Past its limit the lowest are forgotten. */
export class OffsetRanges {
  /** Ascending, with a gap between any two. */
  readonly #ranges: OffsetRange[] = []

  get size(): number {
    return this.#ranges.length
  }

  get all(): OffsetRange[] {
    return [...this.#ranges]
  }

  has(offset: number): boolean {
    return (this.#ranges[this.#firstReaching(offset + 1)]?.first ?? Number.POSITIVE_INFINITY) <= offset
  }

  add({ first, end }: OffsetRange): void {
    assert(first < end, 'a range has an offset')
    const ranges = this.#ranges
    const from = this.#firstReaching(first)
    let to = from
    for (; to < ranges.length && ranges[to]!.first <= end; to++) {
      first = Math.min(first, ranges[to]!.first)
      end = Math.max(end, ranges[to]!.end)
    }
    ranges.splice(from, to - from, { first, end })
    if (ranges.length > RANGES_MAX) ranges.shift()
  }

  /** Forgets the offsets from this one on. */
  cut(offset: number): void {
    const [cut] = this.#ranges.splice(this.#firstReaching(offset + 1))
    if (cut !== undefined && cut.first < offset) this.#ranges.push({ first: cut.first, end: offset })
  }

  /** Returns the index of the first range whose end is not before `end`. */
  #firstReaching(end: number): number {
    return lowerBound(this.#ranges.length, i => this.#ranges[i]!.end < end)
  }
}
