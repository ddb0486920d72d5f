import { isAbsent } from '../../../shared/io/descriptors.ts'
import { lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { FolderParts } from './log-folder.ts'
import { removeFiles } from './log-folder.ts'
import { extend, indexPath, type Segment, segmentFor } from './segment.ts'
import type { SegmentLimits } from './segment-file.ts'
import { bytesOf, timeOr } from './segment-file.ts'
import { SegmentIndex } from './segment-index.ts'
import type { SegmentList } from './segment-list.ts'
import type { ReaderParts } from './segment-reader.ts'
import type { SegmentReplacer } from './segment-replacer.ts'

export type AppenderParts = FolderParts &
  Pick<ReaderParts, 'rows' | 'now' | 'intervalBytes'> & {
    /** Rows of an index go to its file when they cover this many bytes of the segment. */
    readonly unstoredBytesMax: number
  }

/** Batches of this size, on average, are copied together before they are written. */
const JOINED_BYTES_MAX = 1_024

/** Appends to the segments of one log, and to their indexes. One caller at a time. */
export class SegmentAppender {
  readonly #parts: AppenderParts
  readonly #list: SegmentList
  readonly #replacer: Pick<SegmentReplacer, 'reuse'>

  constructor(parts: AppenderParts, list: SegmentList, replacer: Pick<SegmentReplacer, 'reuse'>) {
    this.#parts = parts
    this.#list = list
    this.#replacer = replacer
  }

  /**
   * Appends whole batches, which must follow the last ones. They are durable after {@link OpenFiles.sync}. Begins a
   * new segment if the last one would exceed its limits. `done` is called at the moment when they are part of the state.
   */
  async append(
    batches: readonly Buffer[],
    arrivedAt: number,
    limits: SegmentLimits,
    done: () => void,
  ): Promise<void> {
    const { disk, files, folder, now } = this.#parts
    const last = this.#list.all.at(-1)
    const goesOn = last !== undefined && this.#takes(last, batches, arrivedAt, limits)
    const segment = goesOn ? last : segmentFor(folder, batches[0]!, now())
    const isSmall = bytesOf(batches) < batches.length * JOINED_BYTES_MAX

    this.#list.growing = segment
    try {
      if (!goesOn) await disk.makeFolder(folder)
      this.#replacer.reuse(segment.path)
      await files.write(segment.path, isSmall ? Buffer.concat(batches) : batches, segment.bytes)
    } catch (error) {
      if (!goesOn || !isAbsent(error)) throw error
      // Somebody has removed the file. Its readers find the damage.
      this.#list.close()
      return await this.append(batches, arrivedAt, limits, done)
    } finally {
      this.#list.growing = null
    }

    this.#list.grows(segment, lastOffsetOf(batches.at(-1)!) + 1, !goesOn)
    extend(segment, batches, arrivedAt, this.#parts)
    done()
  }

  #takes(
    last: Segment,
    batches: readonly Buffer[],
    arrivedAt: number,
    { segmentBytes, segmentMs }: SegmentLimits,
  ): boolean {
    if (last.cut !== undefined || this.#list.isClosed(last) || last.bytes + bytesOf(batches) > segmentBytes)
      return false
    // Records whose timestamps stand still would keep a segment open, and its first ones from their retention.
    if (arrivedAt - (last.openedAt ?? last.arrivedAt ?? arrivedAt) > segmentMs) return false
    const now = this.#parts.now()
    return !batches.some(batch => timeOr(batch, now) - last.first > segmentMs)
  }

  /** Writes the newest rows of the indexes to their files. */
  async storeIndexes(): Promise<void> {
    const { rows, unstoredBytesMax } = this.#parts
    for (const segment of [...this.#list.all]) {
      const { index, path } = segment
      const unstored = index.unstored(unstoredBytesMax)
      if (unstored === null || !this.#list.all.includes(segment)) continue
      try {
        index.wasStored(await rows.append(index.fileAt(indexPath(path)), unstored))
      } catch (error) {
        if (!isAbsent(error)) throw error
        segment.index = new SegmentIndex(segment.base)
      }
      if (!this.#list.all.includes(segment)) await removeFiles(this.#parts, [indexPath(path)])
    }
  }
}
