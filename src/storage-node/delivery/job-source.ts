import { lowerBound } from '../../shared/base/lower-bound.ts'
import { Semaphore } from '../../shared/base/semaphore.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { isCover } from '../../shared/protocol/kafka/copied-batches.ts'
import { baseOffsetOf, lastOffsetOf, recordCountOf } from '../../shared/protocol/kafka/record-batch.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { isVisible, type ReadLimit } from '../broker/partition-reads.ts'
import { OpenedBatch } from './opened-batch.ts'

const SPANS_MAX = 4
/** A span that has more than this in opened batches closes them before it takes the next. */
const OPENED_BYTES = 2 * 1024 * 1024
/** The memory of a batch beside its bytes, and of a record that is parsed. */
const OBJECT_BYTES = 300

/** A batch of the log, or offsets that have none. */
export type Piece = {
  readonly first: number
  readonly end: number
  /** Null: there are no records for the group. */
  readonly batch: Buffer | null
  /** True: it is null because records were deleted. Markers and aborted records were never jobs, nor are the gaps of a copy. */
  readonly isDeleted: boolean
  opening?: Promise<OpenedBatch> | undefined
  opened?: OpenedBatch | undefined
}

/** Pieces without a hole between them. */
type Span = { readonly pieces: readonly Piece[]; bytes: number; openedBytes: number; readonly source: Span[] }

/** The batches that were read last, for all share partitions of a node: workers take a few records of each at a time. */
export class BatchCache {
  readonly clock: Clock
  /** A small batch may unpack to 32 MiB. */
  readonly openings = new Semaphore(2)
  readonly #bytesMax: number
  readonly #spans = new Set<Span>()
  #bytes = 0

  constructor(clock: Clock, bytesMax: number) {
    this.clock = clock
    this.#bytesMax = bytesMax
  }

  /** Counts more bytes for a span, and drops the oldest others if there are too many. */
  grow(span: Span, bytes: number): void {
    if (!span.source.includes(span)) return
    this.#spans.add(span)
    span.bytes += bytes
    this.#bytes += bytes
    for (const oldest of this.#spans) {
      if (this.#bytes <= this.#bytesMax) break
      if (oldest !== span) this.drop(oldest)
    }
  }

  drop(span: Span): void {
    if (this.#spans.delete(span)) this.#bytes -= span.bytes
    span.source.splice(span.source.indexOf(span), 1)
  }
}

/** Reads the log of one share partition. */
export class JobSource {
  readonly #held: LocalPartition
  readonly #cache: BatchCache
  readonly #spans: Span[] = []
  readonly #reads = new Semaphore(1)
  readonly upTo: ReadLimit
  #isClosed = false

  constructor(held: LocalPartition, cache: BatchCache, readsCommitted: boolean) {
    this.#held = held
    this.#cache = cache
    this.upTo = readsCommitted ? 'lastStableOffset' : 'highWatermark'
  }

  /** The group sees the records before this offset. */
  get end(): number {
    return this.#held.offsetOf(this.upTo)
  }

  /** Returns the piece with this offset, if that needs no read. */
  known(offset: number): Piece | undefined {
    const { start } = this.#held
    if (offset < start) return { first: offset, end: start, batch: null, isDeleted: true }
    const pieces = this.#spanAt(offset)?.pieces
    return pieces?.[lowerBound(pieces.length, i => pieces[i]!.end <= offset)]
  }

  #spanAt(offset: number): Span | undefined {
    return this.#spans.find(({ pieces }) => pieces[0]!.first <= offset && offset < pieces.at(-1)!.end)
  }

  /** Reads about so many bytes from an offset before {@link end} on. Null: it cannot be read now. */
  read(offset: number, bytesMax: number): Promise<Piece | null> {
    return this.#reads.run(async () => this.known(offset) ?? this.#read(offset, bytesMax))
  }

  async #read(offset: number, bytesMax: number): Promise<Piece | null> {
    const { end, upTo } = this
    const { leaderEpoch } = this.#held
    if (offset >= end) return null
    const found = await this.#held.read({ offset, bytesMax, upTo }).catch(() => null)
    // A log that this node leads no more may have been truncated, which looks like a gap.
    if (this.#isClosed || !this.#held.isLeader || this.#held.leaderEpoch !== leaderEpoch) return null
    if (found?.kind !== 'records') return this.known(offset) ?? null

    const pieces: Piece[] = []
    const addGap = (until: number): void => {
      const first = pieces.at(-1)?.end ?? offset
      if (first < until) pieces.push({ first, end: until, batch: null, isDeleted: true })
    }
    let bytes = 0
    for (const batch of found.batches) {
      addGap(baseOffsetOf(batch))
      const isSeen = isVisible(batch, found.aborted)
      const isEmpty = recordCountOf(batch) === 0
      pieces.push({
        first: baseOffsetOf(batch),
        end: lastOffsetOf(batch) + 1,
        batch: isSeen && !isEmpty ? batch : null,
        isDeleted: isSeen && isEmpty && !isCover(batch),
      })
      bytes += batch.length + OBJECT_BYTES
    }
    if (pieces.length === 0) addGap(end)

    const span = { pieces, bytes: 0, openedBytes: 0, source: this.#spans }
    if (this.#spans.push(span) > SPANS_MAX) this.#cache.drop(this.#spans[0]!)
    this.#cache.grow(span, bytes)
    return this.known(offset)!
  }

  /** Decompresses the batch of a piece, once. */
  open(piece: Piece): Promise<OpenedBatch> {
    piece.opening ??= this.#cache.openings.run(async () => {
      const opened = await OpenedBatch.of(piece.batch!, this.#cache.clock)
      const span = this.#spanAt(piece.end - 1)
      if (span !== undefined) this.#keep(span, piece.batch!, opened)
      piece.opened = opened
      return opened
    })
    return piece.opening
  }

  #keep(span: Span, batch: Buffer, opened: OpenedBatch): void {
    const before = span.openedBytes
    if (before > OPENED_BYTES) {
      for (const piece of span.pieces)
        if (piece.opened !== undefined) piece.opened = piece.opening = undefined
      span.openedBytes = 0
    }
    const unpacked = opened.bytes === batch.length ? 0 : opened.bytes
    span.openedBytes += unpacked + OBJECT_BYTES * Math.min(2_000, recordCountOf(batch))
    this.#cache.grow(span, span.openedBytes - before)
  }

  close(): void {
    this.#isClosed = true
    for (const span of [...this.#spans]) this.#cache.drop(span)
  }
}
