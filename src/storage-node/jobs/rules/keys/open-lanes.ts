/** A binary heap whose items know their places, so that one can move or leave. */
export class OpenLanes<Lane extends { place: number }> {
  /** The children of the item at `i` are at `2i + 1` and `2i + 2`, and neither goes before it. */
  readonly all: Lane[] = []
  readonly #goesBefore: (a: Lane, b: Lane) => boolean

  constructor(goesBefore: (a: Lane, b: Lane) => boolean) {
    this.#goesBefore = goesBefore
  }

  /** Adds a lane, or moves one that has changed. Only one may have changed. */
  put(lane: Lane): void {
    const { all } = this
    let at = lane.place < 0 ? all.push(lane) - 1 : lane.place
    while (at > 0 && this.#goesBefore(lane, all[(at - 1) >> 1]!)) at = this.#move((at - 1) >> 1, at)
    for (let child = 2 * at + 1; child < all.length; child = 2 * at + 1) {
      if (child + 1 < all.length && this.#goesBefore(all[child + 1]!, all[child]!)) child += 1
      if (!this.#goesBefore(all[child]!, lane)) break
      at = this.#move(child, at)
    }
    all[at] = lane
    lane.place = at
  }

  /** Returns the place that is free now. */
  #move(from: number, to: number): number {
    this.all[to] = this.all[from]!
    this.all[to].place = to
    return from
  }

  delete(lane: Lane): void {
    if (lane.place < 0) return
    const last = this.all.pop()!
    last.place = lane.place
    lane.place = -1
    if (last !== lane) this.put(last)
  }
}
