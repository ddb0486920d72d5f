import type { Clock } from '../../../shared/io/clock.ts'

/** The walks of one leader keep so many ids together, or twice as many as it has rows. Each counts as some, however few it has. */
const IDS = { atLeast: 500_000, perRow: 2, perWalk: 500 }

/** What a leader remembers between the requests of bulk changes, or of lists. Those that have rested longest give way. */
export class Walks<Walk extends { readonly size: number }> {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #restMs: number
  readonly #rows: () => number
  /** In the order of their last use. */
  readonly #all = new Map<string, { readonly walk: Walk; readonly usedAt: number }>()

  constructor(clock: Pick<Clock, 'monotonic'>, restMs: number, rows: () => number) {
    this.#clock = clock
    this.#restMs = restMs
    this.#rows = rows
  }

  get(id: string): Walk | undefined {
    const walk = this.#all.get(id)?.walk
    return walk && this.set(id, walk)
  }

  set(id: string, walk: Walk): Walk {
    this.#all.delete(id)
    this.#all.set(id, { walk, usedAt: this.#clock.monotonic() })
    this.dropOld()
    return walk
  }

  get all(): Iterable<Walk> {
    return this.#all.values().map(({ walk }) => walk)
  }

  delete(id: string): void {
    this.#all.delete(id)
  }

  /** To be called now and then. The one that was used last stays for its time, whatever its size. */
  dropOld(): void {
    const restedSince = this.#clock.monotonic() - this.#restMs
    let excess = -Math.max(IDS.atLeast, IDS.perRow * this.#rows())
    for (const { walk } of this.#all.values()) excess += walk.size + IDS.perWalk
    for (const [id, { walk, usedAt }] of this.#all) {
      if (usedAt > restedSince && (excess <= 0 || this.#all.size === 1)) return
      this.#all.delete(id)
      excess -= walk.size + IDS.perWalk
    }
  }
}
