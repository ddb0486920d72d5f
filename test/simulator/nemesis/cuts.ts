/** One direction of a link. */
export type Way = readonly [from: number, to: number]

/** Links that are cut, in groups: each group is cut for its own time. A link that two groups share is mended with the later one. */
export class Cuts {
  #cuts: (readonly Way[])[] = []

  get all(): readonly (readonly Way[])[] {
    return this.#cuts
  }

  add(ways: readonly Way[]): void {
    this.#cuts.push(ways)
  }

  /** Ends the cut of a group. Returns the links that are whole again, or null if the group was mended before. */
  remove(ways: readonly Way[]): readonly Way[] | null {
    if (!this.#cuts.includes(ways)) return null
    this.#cuts = this.#cuts.filter(cut => cut !== ways)
    const isCut = ([from, to]: Way): boolean =>
      this.#cuts.some(cut => cut.some(way => way[0] === from && way[1] === to))
    return ways.filter(way => !isCut(way))
  }

  clear(): void {
    this.#cuts = []
  }
}
