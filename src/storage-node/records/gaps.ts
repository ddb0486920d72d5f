/** Records that were lost by damage: from the offset `from` up to `to`, where the log goes on. */
export type Gap = {
  readonly from: number
  readonly to: number
  /** The leader from which the log was copied has lost them as well. */
  readonly isShared?: true
}

/** The gaps between the records of a partition log. */
export class Gaps {
  #all: readonly Gap[]
  readonly #met = new WeakSet<Gap>()

  constructor(all: readonly Gap[]) {
    this.#all = all
  }

  get all(): readonly Gap[] {
    return this.#all
  }

  /** The first offset that was lost here, but not at the leader as far as is known; null: there is none. */
  get ownFrom(): number | null {
    return this.#all.find(({ isShared }) => isShared !== true)?.from ?? null
  }

  add(gap: Gap): void {
    this.#all = [...this.#all, gap]
  }

  has(offset: number): boolean {
    return this.#all.some(({ from, to }) => from <= offset && offset < to)
  }

  /** True if all offsets from `from` up to `to` are in gaps. One gap may begin where another ends. */
  cover(from: number, to: number): boolean {
    const missing = this.inside({ from, to }).reduce((sum, gap) => sum + gap.to - gap.from, 0)
    return missing >= to - from
  }

  /** Returns the gap that holds this offset, or else the first one after it. */
  next(offset: number): Gap | undefined {
    return this.#all.find(({ to }) => to > offset)
  }

  /** Notes that a reader has met this gap. Returns whether that is news: readers try again and again. */
  meet(gap: Gap): boolean {
    const isNews = !this.#met.has(gap)
    this.#met.add(gap)
    return isNews
  }

  /** Returns the start of the gap that ends at this offset; the offset itself if there is none. */
  before(offset: number): number {
    return this.#all.find(({ to }) => to === offset)?.from ?? offset
  }

  /** Returns the parts of gaps that lie in this range. */
  inside(range: Gap): Gap[] {
    return this.#all.flatMap(gap => partOf(gap, range))
  }

  fill(range: Gap): void {
    const before = { from: 0, to: range.from }
    const after = { from: range.to, to: Number.POSITIVE_INFINITY }
    this.#all = [...this.inside(before), ...this.inside(after)]
  }

  truncate(offset: number): void {
    this.#all = this.#all
      .filter(({ from }) => from < offset)
      .map(gap => ({ ...gap, to: Math.min(gap.to, offset) }))
  }

  startAt(offset: number): void {
    this.#all = this.#all.filter(({ to }) => to > offset)
  }
}

export function gapText({ from, to }: Gap): string {
  return `records from ${from} to ${to} are missing since damage to the journal`
}

/** Returns the part of a gap that lies in the range; nothing if they do not overlap. */
function partOf(gap: Gap, range: Gap): Gap[] {
  const from = Math.max(gap.from, range.from)
  const to = Math.min(gap.to, range.to)
  return from < to ? [{ ...gap, from, to }] : []
}
