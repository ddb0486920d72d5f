import type { Clock } from '../../shared/io/clock.ts'
import type { OffsetRange } from '../../shared/metadata/tier.ts'
import { UnreadableRecords } from '../records/unreadable-records.ts'
import type { Span } from './footer.ts'
import { type Listing, SegmentTree } from './segment-tree.ts'
import type { TierStore } from './tier-store.ts'

const SEGMENTS_MAX = 64
/** After a failure. Figures are asked for every second while somebody looks. */
const PAUSE_MS = 15_000

export type Times = Pick<Span, 'latest' | 'maxTimestamp'>

/** Remembers the times by which the remote segments expire in which groups stand. Without them, no lag in the bucket would near the retention. */
export class SegmentTimes {
  readonly #store: TierStore
  readonly #clock: Pick<Clock, 'monotonic'>
  #known: (OffsetRange & Times)[] = []
  readonly #sought = new Set<number>()
  #failedAt = Number.NEGATIVE_INFINITY

  constructor(store: TierStore, clock: Pick<Clock, 'monotonic'>) {
    this.#store = store
    this.#clock = clock
  }

  /** Returns the times of the segment that has an offset. Null: they are not known yet, and are looked up for a later call. */
  at(listing: Listing, offset: number): Times | null {
    const segment = this.#holding(offset)
    // The next one too: a figure that drops whenever a slow group gets there would silence its alert.
    const wanted = segment?.to ?? offset
    if (this.#holding(wanted) === undefined && wanted < listing.end) void this.#lookUp(listing, wanted)
    return segment ?? null
  }

  #holding(offset: number) {
    return this.#known.find(({ from, to }) => from <= offset && offset < to)
  }

  async #lookUp(listing: Listing, offset: number): Promise<void> {
    const isPaused = this.#clock.monotonic() - this.#failedAt < PAUSE_MS
    if (isPaused || this.#sought.has(offset) || this.#sought.size >= SEGMENTS_MAX) return
    this.#sought.add(offset)
    try {
      const segment = await new SegmentTree(this.#store, listing).first(({ to }) => to > offset)
      if (segment === null) return
      const others = this.#known.filter(one => one.to !== segment.to && one.to > listing.start)
      const { from, to, latest, maxTimestamp } = segment
      const found = { from: Math.min(offset, from), to, latest, maxTimestamp }
      this.#known = [...others, found].slice(-SEGMENTS_MAX)
    } catch (error) {
      if (!(error instanceof UnreadableRecords)) throw error
      this.#failedAt = this.#clock.monotonic()
    } finally {
      this.#sought.delete(offset)
    }
  }
}
