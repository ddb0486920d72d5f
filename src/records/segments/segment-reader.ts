import { messageOf } from '../../base/errors.ts'
import type { AsyncFile } from '../../io/async-disk.ts'
import { isShortage } from '../../io/descriptors.ts'
import { baseOffsetOf, lastOffsetOf, maxTimestampOf } from '../../protocol/kafka/record-batch.ts'
import type { OpenFiles } from './open-files.ts'
import type { Segment } from './segment.ts'
import { DamagedRange, DamagedRecords, fitting, SCAN_BYTES, withoutSlack } from './segment-file.ts'
import { type BatchPlace, INTERVAL_BYTES, type SegmentIndex } from './segment-index.ts'
import { type LogFacts, type Run, type RunParts, soundRuns } from './sound-runs.ts'

/** Bytes that are read at a time when every record is looked at. */
const PIECE_BYTES = 256 * 1024

/** Reads the segments of one log, and builds the index of each when it is first needed. Every method throws {@link DamagedRecords}. */
export class SegmentReader {
  readonly #files: OpenFiles
  readonly #log: LogFacts
  readonly #offsetAfter: (segment: Segment) => number

  /** `offsetAfter` returns the offset at which the log goes on after a segment. */
  constructor(files: OpenFiles, log: LogFacts, offsetAfter: (segment: Segment) => number) {
    this.#files = files
    this.#log = log
    this.#offsetAfter = offsetAfter
  }

  /** Reads whole batches from the one with `offset` on: at least one, then as many as fit. Empty: the segment has none. */
  async read(segment: Segment, offset: number, bytesMax: number): Promise<Buffer[]> {
    const index = await this.#indexOf(segment)
    for await (const run of this.#runs(segment, index.placeOf(offset), Math.max(bytesMax, INTERVAL_BYTES))) {
      const batches = batchesFrom(offset, run, segment)
      if (batches.length > 0) return withoutSlack(fitting(batches, bytesMax))
    }
    return []
  }

  /** Yields every batch of these segments that has records from this offset on. */
  async *batchesIn(segments: readonly Segment[], from: number): AsyncGenerator<Buffer> {
    for (const segment of segments) {
      const index = await this.#indexOf(segment)
      for await (const run of this.#runs(segment, index.placeOf(from), PIECE_BYTES))
        yield* batchesFrom(from, run, segment)
    }
  }

  /** Finds the first batch that has a timestamp of `timestamp` or later, and records from this offset on; null: there is none. */
  async firstSince(segments: readonly Segment[], timestamp: number, from: number): Promise<Buffer | null> {
    for (const segment of segments) {
      const index = await this.#indexOf(segment)
      if (index.maxTimestamp < timestamp) continue
      for await (const run of this.#runs(segment, index.placeOfTime(timestamp), SCAN_BYTES)) {
        const found = batchesFrom(from, run, segment).find(batch => maxTimestampOf(batch) >= timestamp)
        if (found !== undefined) return found
      }
    }
    return null
  }

  async maxTimestamp(segment: Segment): Promise<number> {
    return (await this.#indexOf(segment)).maxTimestamp
  }

  async #indexOf(segment: Segment): Promise<SegmentIndex> {
    while (segment.index.end.position < segment.bytes) {
      segment.indexing ??= this.#index(segment).finally(() => {
        segment.indexing = null
      })
      await segment.indexing
    }
    return segment.index
  }

  /** Adds the rest of a segment to its index. A segment that was cut ends at the cut. */
  async #index(segment: Segment): Promise<void> {
    const { index, cut } = segment
    for await (const { position, batches, damagedFrom } of this.#runs(segment, index.end, SCAN_BYTES)) {
      if (damagedFrom !== null) index.skipTo(position)
      for (const batch of batches) index.add(batch)
      // From here on, the writer adds its batches itself.
      if (index.end.position >= segment.bytes) return
    }
    if (cut !== undefined) segment.bytes = index.end.position
  }

  #runs(segment: Segment, from: BatchPlace, bytesMax: number): AsyncIterable<Run> {
    const parts: RunParts = {
      segment,
      log: this.#log,
      nextOffset: () => this.#offsetAfter(segment),
      reading: work => this.#reading(segment, work),
    }
    return soundRuns(parts, from, bytesMax)
  }

  /** Works with the file of a segment. Errors of the disk count as damage, and concern only readers of this segment. */
  async #reading<T>({ path }: Segment, work: (file: AsyncFile) => Promise<T>): Promise<T> {
    try {
      return await this.#files.use(path, work)
    } catch (error) {
      throw new DamagedRecords(`${path}: ${messageOf(error)}`, isShortage(error))
    }
  }
}

/** Returns the batches of a run that have records from this offset on. Throws {@link DamagedRange} if such records before the run are damaged. */
function batchesFrom(offset: number, { batches, damagedFrom }: Run, { path }: Segment): Buffer[] {
  const soundFrom = batches[0] === undefined ? Number.POSITIVE_INFINITY : baseOffsetOf(batches[0])
  if (damagedFrom !== null && soundFrom > offset) throw new DamagedRange(path, damagedFrom, soundFrom)
  return batches.filter(batch => lastOffsetOf(batch) >= offset)
}
