import { FileRange } from '../../../shared/base/file-range.ts'
import type { Loan } from '../../../shared/base/memory-pool.ts'
import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import type { Gap } from '../gaps.ts'
import { UnreadableRecords } from '../unreadable-records.ts'
import type { OpenFiles } from './open-files.ts'
import { indexPath, type Segment } from './segment.ts'
import type { Lending } from './segment-file.ts'
import { SCAN_BYTES } from './segment-file.ts'
import type { SegmentList } from './segment-list.ts'
import type { ReaderParts } from './segment-reader.ts'
import { SegmentReader } from './segment-reader.ts'
import type { LogFacts } from './sound-runs.ts'

/** Batches in a file, from the offset `from` up to `to`. */
export type TrustedRange = { readonly range: FileRange; readonly from: number; readonly to: number }

/** Sound batches that lie one behind the other, in one buffer and in their file. */
export type PlacedBatches = {
  readonly batches: readonly Buffer[]
  /** `position` counts from the first batch. The caller must check the bytes. Null: their segment is replaced, or cannot be read. */
  readonly readAgain: (position: number, length: number) => Promise<Buffer | null>
}

/**
 * Finds batches among all segments of one log, by offset or by time. Segments may be removed or replaced during a
 * search: it then goes on with those that are there.
 */
export class SegmentSearch {
  readonly #files: OpenFiles
  readonly #list: SegmentList
  readonly #reader: SegmentReader

  constructor(parts: ReaderParts, list: SegmentList, log: LogFacts & { readonly flushedEnd: number }) {
    this.#files = parts.files
    this.#list = list
    // The index of a segment that was removed meanwhile is not missed.
    const indexLost = (path: string): void => {
      if (list.all.some(one => indexPath(one.path) === path)) parts.indexLost(path)
    }
    this.#reader = new SegmentReader({ ...parts, indexLost }, log, segment =>
      list.offsetAfter(segment, log.flushedEnd),
    )
  }

  /** Reads whole batches from the one with `offset` on: at least one, then as many as fit. Empty: there are none here. */
  async read(offset: number, bytesMax: number, lending?: Lending): Promise<Buffer[]> {
    const segment = this.#list.holding(offset) ?? this.#list.all[0]
    if (segment === undefined) return []
    try {
      const batches = await this.#reader.read(segment, offset, bytesMax, lending)
      if (batches.length > 0) return batches
    } catch (error) {
      // Compaction may have replaced the segment meanwhile, and removed its file.
      if (this.#list.all.includes(segment)) throw error
    }
    const at = this.#list.all.indexOf(segment)
    const next = at < 0 ? offset : this.#list.all[at + 1]?.base
    return next === undefined ? [] : this.read(next, bytesMax, lending)
  }

  /** Null: no segment has this offset in a sound batch. Only {@link read} reports damage. */
  async placed(offset: number, bytesMax: number): Promise<PlacedBatches | null> {
    const segment = this.#list.holding(offset)
    const run = segment && (await this.#reader.runWith(segment, offset, bytesMax).catch(nullIfUnreadable))
    return run ? { batches: run.batches, readAgain: this.#readerFrom(segment, run.position) } : null
  }

  #readerFrom(segment: Segment, start: number): PlacedBatches['readAgain'] {
    return async (position, length) =>
      this.#list.holding(segment.base) === segment
        ? this.#reader.bytesAt(segment, start + position, length).catch(nullIfUnreadable)
        : null
  }

  /** {@link SegmentReader.trustedStretch}. Its file stays open until the loan ends. Null: the batches must be read. */
  async trustedRange(
    offset: number,
    end: number,
    bytesMax: number,
    loan: Loan,
  ): Promise<TrustedRange | null> {
    const segment = this.#list.holding(offset)
    const stretch =
      segment && (await this.#reader.trustedStretch(segment, offset, end, bytesMax).catch(() => null))
    // A slow consumer keeps the file open for long. A crowd of them must not take the descriptors of the process.
    if (!stretch || !this.#list.all.includes(segment) || this.#files.isExhausted) return null
    const { from, to } = stretch
    return new Promise(resolve => {
      const lend = async ({ descriptor }: AsyncFile): Promise<void> => {
        if (descriptor === undefined) return resolve(null)
        const range = new FileRange(descriptor, from.position, to.position - from.position)
        resolve({ range, from: from.offset, to: to.offset })
        await new Promise<void>(ended => loan.whenEnded(ended))
      }
      this.#files.use(segment.path, lend).catch(() => resolve(null))
    })
  }

  /** Counts the offsets in this range that have no record for consumers. Null: that would need a long read. */
  hiddenIn({ from, to }: Gap): Promise<number | null> {
    return this.#whileTheyStay(async () => {
      let hidden = 0
      for (const segment of this.#list.overlapping({ from, to })) {
        if (
          segment.bytes - segment.index.bytes > SCAN_BYTES ||
          !(await this.#reader.indexOf(segment)).isExact
        )
          return null
        hidden +=
          (await this.#reader.hiddenBefore(segment, to)) - (await this.#reader.hiddenBefore(segment, from))
      }
      return hidden
    })
  }

  /** {@link SegmentReader.firstSince}, over all segments. */
  firstSince(timestamp: number, from: number): Promise<Buffer | null> {
    return this.#whileTheyStay(() => this.#reader.firstSince([...this.#list.all], timestamp, from))
  }

  /** Runs a search. If segments are removed meanwhile, it begins again with those that are left. */
  async #whileTheyStay<T>(search: () => Promise<T>): Promise<T> {
    for (;;) {
      const haveGone = this.#list.watch()
      try {
        return await search()
      } catch (error) {
        if (!haveGone()) throw error
      }
    }
  }

  /** The largest timestamp of each segment. */
  maxTimestamps(): Promise<number[]> {
    return this.#whileTheyStay(() => Promise.all(this.#list.all.map(one => this.#reader.maxTimestamp(one))))
  }

  /** Reads the oldest segment, from the batch with this offset on. */
  oldest(from: number): AsyncIterable<Buffer> {
    return this.batchesIn(this.#list.all.slice(0, 1), from)
  }

  /** {@link SegmentReader.batchesIn}. */
  batchesIn(segments: readonly Segment[], from = 0): AsyncIterable<Buffer> {
    return this.#reader.batchesIn(segments, from)
  }
}

function nullIfUnreadable(error: unknown): null {
  if (error instanceof UnreadableRecords) return null
  throw error
}
