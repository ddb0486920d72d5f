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

  endsAt(offset: number): boolean {
    return this.#all.some(({ to }) => to === offset)
  }

  inside(range: Gap): Gap[] {
    return this.#all.filter(gap => isInside(gap, range))
  }

  fill(range: Gap): void {
    this.#all = this.#all.filter(gap => !isInside(gap, range))
  }

  cut(offset: number): void {
    this.#all = this.#all
      .filter(({ from }) => from < offset)
      .map(gap => ({ ...gap, to: Math.min(gap.to, offset) }))
  }

  startAt(offset: number): void {
    this.#all = this.#all.filter(({ to }) => to > offset)
  }
}

function isInside({ from, to }: Gap, range: Gap): boolean {
  return from >= range.from && to <= range.to
}
