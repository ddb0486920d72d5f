import { crc32 } from 'node:zlib'
import { Loan } from '../../shared/base/memory-pool.ts'
import type { BodySums } from '../../shared/io/body-sums.ts'
import type { Upload } from '../../shared/io/bucket.ts'
import type { SegmentRef } from '../../shared/metadata/tier.ts'
import {
  isControl,
  lastOffsetOf,
  maxTimestampOf,
  recordCountOf,
} from '../../shared/protocol/kafka/record-batch.ts'
import { type Aborted, isAbortedBy } from '../records/producers/transactions.ts'
import { bytesOf, timeOr } from '../records/segments/segment-file.ts'
import { type Chunk, encodeFooter, FOOTER_FORMAT, type Footer, joined, type Span } from './footer.ts'
import type { TierLimits } from './limits.ts'
import { UNKNOWN_TIME } from './segment-tree.ts'

/** A segment ends after this many aborted transactions, so that its footer stays small. */
const ABORTED_MAX = 10_000

/** Reads stable batches of the local log: at least one, and none that begins at `to` or later. It throws if the log cannot give them any more. */
export type StableReader = (
  offset: number,
  to: number,
  bytesMax: number,
  loan: Loan,
) => Promise<{
  readonly batches: readonly Buffer[]
  readonly aborted: readonly Aborted[]
  /** Retention counts from this time at the earliest, in epoch milliseconds. Left out: from their timestamps. */
  readonly arrivedAt?: number | undefined
}>

/** A remote segment before its upload. The batches are read twice, for the footer and to be sent, and are never all in memory. */
export class SegmentUpload {
  readonly #read: StableReader
  readonly #from: number
  readonly #chunks: Chunk[] = []
  /** By the offsets of their markers. */
  readonly #aborted = new Map<number, Aborted>()
  readonly #sums: BodySums
  #bridge: Span | null = null
  /** The offset after the last record that consumers get; 0: there is none. */
  recordsEnd = 0

  /** It is empty at first. */
  constructor(from: number, read: StableReader, sums: BodySums) {
    this.#from = from
    this.#read = read
    this.#sums = sums
  }

  get span(): Span {
    return this.#bridge ?? joined(this.#from, this.#chunks)
  }

  /** Makes it stand for offsets whose records it does not have. Readers look for those in replacements. `now`: epoch milliseconds. */
  bridge(to: number, now: number): void {
    this.#bridge = { ...joined(this.#from, []), to, maxTimestamp: UNKNOWN_TIME, latest: Math.floor(now) }
  }

  /** Adds batches until the segment is full, or has reached `end`. `now`: epoch milliseconds. */
  async fill(end: number, { segmentBytes, chunkBytes }: TierLimits, now: number): Promise<void> {
    for (let span = this.span; span.to < end; span = this.span) {
      if (span.bytes >= segmentBytes || this.#aborted.size >= ABORTED_MAX) return
      const loan = new Loan()
      const {
        batches,
        aborted,
        arrivedAt = -1,
      } = await this.#read(span.to, end, Math.min(chunkBytes, segmentBytes), loan)
      for (const one of aborted) this.#aborted.set(one.marker, one)
      // A read ends with its file, and each chunk costs its readers a request.
      const fits = (this.#chunks.at(-1)?.bytes ?? chunkBytes) + bytesOf(batches) <= chunkBytes
      const chunk = fits
        ? { ...this.#chunks.pop()! }
        : {
            from: span.to,
            to: span.to,
            position: span.bytes,
            bytes: 0,
            crc: 0,
            records: 0,
            maxTimestamp: -1,
            latest: -1,
          }
      for (const batch of batches) {
        const to = lastOffsetOf(batch) + 1
        const records =
          isControl(batch) || isAbortedBy(aborted, batch) ? 0 : Math.min(recordCountOf(batch), to - chunk.to)
        if (records > 0) this.recordsEnd = to
        chunk.to = to
        chunk.bytes += batch.length
        chunk.records += records
        // The largest number stands for a time that is not known.
        chunk.maxTimestamp = Math.min(
          Math.max(chunk.maxTimestamp, maxTimestampOf(batch)),
          Number.MAX_SAFE_INTEGER,
        )
        chunk.latest = Math.min(
          Math.max(chunk.latest, timeOr(batch, now), Math.floor(arrivedAt)),
          Number.MAX_SAFE_INTEGER,
        )
      }
      chunk.crc = await this.#sums.add(batches, chunk.crc)
      this.#chunks.push(chunk)
      loan.end()
    }
  }

  /** Ends the segment. `producers`: those of the log as of its end, packed. */
  async seal(
    { key, number }: Pick<SegmentRef, 'key' | 'number'>,
    state: Pick<Footer, 'logStart' | 'epochs' | 'earlier'>,
    producers: Buffer,
  ): Promise<{ readonly ref: SegmentRef; readonly body: Upload }> {
    const { span } = this
    const footer = encodeFooter({
      format: FOOTER_FORMAT,
      key,
      span,
      ...state,
      chunks: this.#chunks,
      aborted: [...this.#aborted.values()],
      producers: { position: span.bytes, bytes: producers.length, crc: crc32(producers) },
    })
    const end = Buffer.concat([producers, footer])
    await this.#sums.add([end], 0)
    return {
      ref: { key, number, footerAt: span.bytes + producers.length, footerBytes: footer.length },
      body: { bytes: span.bytes + end.length, md5: await this.#sums.finish(), chunks: () => this.#body(end) },
    }
  }

  async *#body(end: Buffer): AsyncGenerator<Buffer> {
    for (const { from, to, bytes } of this.#chunks)
      for (let offset = from; offset < to;) {
        const loan = new Loan()
        const { batches } = await this.#read(offset, to, bytes, loan)
        offset = lastOffsetOf(batches.at(-1)!) + 1
        const part = Buffer.concat(batches)
        loan.end()
        yield part
      }
    yield Buffer.from(end)
  }
}
