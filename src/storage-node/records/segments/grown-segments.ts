import type { Segment, SegmentState } from './segment.ts'
import type { PackedRow } from './segment-index.ts'

/** The state of a segment in the journal. `end`: the offset after its last record. */
export type GrownSegment = Pick<SegmentState, 'base' | 'bytes' | 'cut' | 'first' | 'latest' | 'arrivedAt'> & {
  readonly end: number
  /** The new rows of its index, and where that ends. Left out: the index is not complete. */
  readonly rows?: readonly number[]
  readonly indexEnd?: PackedRow
}

/**
 * The segments that have grown since a checkpoint or the journal told of them last. Batches that go past the journal
 * can be found after a crash only if everything before them can. So their entry in the journal tells all of these.
 */
export class GrownSegments {
  /** `from`: the bytes that were told. */
  readonly #grown = new Map<Segment, { readonly from: number; end: number }>()

  get paths(): string[] {
    return Array.from(this.#grown.keys(), ({ path }) => path)
  }

  /** Notes that a segment is about to grow, up to the offset `end`. */
  grows(segment: Segment, end: number): void {
    const known = this.#grown.get(segment)
    if (known === undefined) this.#grown.set(segment, { from: segment.bytes, end })
    else known.end = end
  }

  truncate(offset: number): void {
    for (const [segment, grown] of this.#grown) {
      if (segment.base >= offset) this.#grown.delete(segment)
      else grown.end = Math.min(grown.end, offset)
    }
  }

  /** Notes that a durable checkpoint has all records before this offset. */
  saved(flushed: number): void {
    for (const [segment, { end }] of this.#grown) if (end <= flushed) this.#grown.delete(segment)
  }

  /** Returns their states, oldest first, and forgets them. */
  take(): GrownSegment[] {
    const all = Array.from(this.#grown, ([segment, { from, end }]): GrownSegment => {
      const { base, bytes, cut, first, latest, arrivedAt, index } = segment
      const hasIndex = index.isExact && index.bytes === bytes
      return {
        base,
        bytes,
        end,
        ...(cut === undefined ? {} : { cut }),
        ...(Number.isFinite(latest) ? { first, latest } : {}),
        ...(arrivedAt === undefined ? {} : { arrivedAt }),
        ...(hasIndex ? { rows: index.rowsFrom(from), indexEnd: index.packedEnd } : {}),
      }
    })
    this.#grown.clear()
    return all
  }
}

/** Brings a segment to the state that the journal tells. */
export function growTo(
  segment: Segment,
  { bytes, cut, latest, arrivedAt, rows, indexEnd }: GrownSegment,
): void {
  // An index with a hole in the middle would never be mended. One that ends early is.
  if (rows !== undefined && cut === undefined && segment.index.bytes === segment.bytes)
    segment.index.extend(rows, indexEnd!)
  segment.bytes = bytes
  if (latest !== undefined) segment.latest = latest
  if (arrivedAt !== undefined) segment.arrivedAt = arrivedAt
  if (cut !== undefined) segment.cut = cut
}
