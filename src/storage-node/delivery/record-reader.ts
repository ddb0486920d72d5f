import { Semaphore } from 'dmq-wire/base/semaphore'
import type { Soon } from 'dmq-wire/base/soon'
import { lowerBound } from '../../shared/base/lower-bound.ts'
import { isCover } from '../../shared/protocol/kafka/copied-batches.ts'
import {
  baseOffsetOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  recordCountOf,
} from '../../shared/protocol/kafka/record-batch.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { isLoadedSoon, isVisible, type Later, type ReadLimit } from '../broker/partition-reads.ts'
import type { BatchCache, Cached } from './batch-cache.ts'
import { OpenedBatch } from './opened-batch.ts'

/** `sequential`: what follows will be wanted next. `scattered`: for a job that comes again, or is due. */
export type Access = 'sequential' | 'scattered'

const READ_BYTES: Readonly<Record<Access, number>> = { sequential: 256 * 1024, scattered: 32 * 1024 }
/** Sequential reads soon pass what they have read, so only their last spans stay. */
const SEQUENTIAL_SPANS_MAX = 4
/**
 * What stays of a large batch when it is evicted. In a backlog that was sent key by key, each key runs through batches of its own,
 * and all of these together may not fit into the cache.
 */
const EXCERPT_BYTES = 32 * 1024
/** A span that has more than this in opened batches closes them before it takes the next. */
const OPENED_BYTES = 2 * 1024 * 1024
/** The memory of a batch beside its bytes. */
const OBJECT_BYTES = 300

/** A batch of the log, or offsets that have none. */
export type Piece = {
  readonly first: number
  readonly end: number
  /** Null: there are no records for the group. */
  readonly batch: Buffer | null
  /** True: it is null because records were deleted. Markers and aborted records were never jobs, nor are the gaps of a copy. */
  readonly isDeleted: boolean
  /** True: it has only some records of its batch, so a Kafka client cannot get it. */
  readonly isExcerpt?: true
  opening?: Soon<OpenedBatch> | undefined
  opened?: OpenedBatch | undefined
}

/** Pieces without a hole between them. `lastOffset`: the one that was looked for last. */
type Span = Cached & {
  readonly pieces: readonly Piece[]
  readonly access: Access
  openedBytes: number
  lastOffset: number
}

/** Reads the log of one share partition. */
export class RecordReader {
  readonly #hosted: LocalPartition
  readonly #cache: BatchCache
  /** In the order of their offsets. None overlaps another. */
  readonly #spans: Span[] = []
  readonly #sequential = new Set<Span>()
  readonly #reads = new Semaphore(1)
  readonly upTo: ReadLimit
  #isClosed = false

  constructor(hosted: LocalPartition, cache: BatchCache, readsCommitted: boolean) {
    this.#hosted = hosted
    this.#cache = cache
    this.upTo = readsCommitted ? 'lastStableOffset' : 'highWatermark'
  }

  /** The group sees the records before this offset. */
  get end(): number {
    return this.#hosted.offsetOf(this.upTo)
  }

  /** Returns the piece with this offset, if that needs no read. `needsBatch`: an excerpt will not do. */
  known(offset: number, needsBatch = false): Piece | undefined {
    const { start } = this.#hosted
    if (offset < start) return { first: offset, end: start, batch: null, isDeleted: true }
    const span = this.#spanAt(offset)
    if (span === undefined) return undefined
    this.#cache.touch(span)
    span.lastOffset = offset
    const piece = pieceAt(span, offset)
    return needsBatch && piece.isExcerpt ? undefined : piece
  }

  /**
   * Returns the piece with a new record, if the log has that in memory and it is no part of a transaction. The record need not be
   * committed: the caller knows how far it may go.
   */
  fromMemory(offset: number): Piece | undefined {
    const pieces: Piece[] = []
    let bytes = 0
    for (const batch of this.#hosted.readFromMemory(offset, READ_BYTES.sequential)) {
      const first = baseOffsetOf(batch)
      const followsOn = pieces.length === 0 ? first <= offset : first === pieces.at(-1)!.end
      if (!followsOn || isTransactional(batch) || isControl(batch) || recordCountOf(batch) === 0) break
      pieces.push({
        first,
        end: lastOffsetOf(batch) + 1,
        batch,
        isDeleted: false,
        opening: undefined,
        opened: undefined,
      })
      bytes += batch.length + OBJECT_BYTES
    }
    return pieces.length === 0 || this.#isClosed
      ? undefined
      : this.#keepRead(offset, pieces, 'sequential', bytes)
  }

  /** Returns the index of the first span that ends behind an offset. */
  #indexFrom(offset: number): number {
    const spans = this.#spans
    return lowerBound(spans.length, i => spans[i]!.pieces.at(-1)!.end <= offset)
  }

  #spanAt(offset: number): Span | undefined {
    const span = this.#spans[this.#indexFrom(offset)]
    return span !== undefined && span.pieces[0]!.first <= offset ? span : undefined
  }

  /** Reads from an offset before {@link end} on. Null: it cannot be read now. Its callers serve peers, so it waits for the bucket only briefly. */
  async read(offset: number, access: Access, needsBatch = false): Promise<Piece | null> {
    for (;;) {
      const found = await this.readNow(offset, access, needsBatch)
      if (found === null || !('loaded' in found)) return found
      if (!(await isLoadedSoon(found, this.#cache.clock))) return null
    }
  }

  /** The same, but it does not wait for the bucket. */
  readNow(offset: number, access: Access, needsBatch = false): Promise<Piece | Later | null> {
    return this.#reads.run(
      async () => this.known(offset, needsBatch) ?? this.#read(offset, access, needsBatch),
    )
  }

  async #read(offset: number, access: Access, needsBatch: boolean): Promise<Piece | Later | null> {
    const { end, upTo } = this
    const { leaderEpoch } = this.#hosted
    if (offset >= end) return null
    const found = await this.#hosted.readNow({ offset, bytesMax: READ_BYTES[access], upTo }).catch(() => null)
    // A log that this node leads no more may have been truncated, which looks like a gap.
    if (this.#isClosed || !this.#hosted.isLeader || this.#hosted.leaderEpoch !== leaderEpoch) return null
    if (found?.kind === 'later') return found
    if (found?.kind !== 'records') return this.known(offset, needsBatch) ?? null

    const pieces: Piece[] = []
    const addGap = (until: number): void => {
      const first = pieces.at(-1)?.end ?? offset
      if (first < until) pieces.push({ first, end: until, batch: null, isDeleted: true })
    }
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
    }
    if (pieces.length === 0) addGap(end)
    const bytes = found.batches.reduce((sum, { length }) => sum + length + OBJECT_BYTES, 0)
    return this.#keepRead(offset, pieces, access, bytes)
  }

  /** Returns the one with the offset. */
  #keepRead(offset: number, pieces: readonly Piece[], access: Access, bytes: number): Piece {
    // What is known already stays, unless it lies in the very batch that is wanted.
    const ownEnd = pieces.find(piece => piece.end > offset)?.end ?? offset
    const at = this.#indexFrom(ownEnd)
    const limit = this.#spans
      .slice(at, at + 2)
      .map(span => span.pieces[0]!.first)
      .find(first => first >= ownEnd)
    const span = this.#add(
      limit === undefined ? pieces : pieces.filter(piece => piece.end <= limit),
      access,
      bytes,
    )
    if (access === 'sequential' && this.#sequential.add(span).size > SEQUENTIAL_SPANS_MAX)
      this.#drop(this.#sequential.values().next().value!)
    this.#cache.makeSpace(span)
    return this.known(offset)!
  }

  #add(pieces: readonly Piece[], access: Access, bytes: number): Span {
    const span: Span = {
      pieces,
      access,
      bytes: 0,
      openedBytes: 0,
      lastOffset: pieces[0]!.first,
      evict: () => this.#evict(span),
    }
    const at = this.#indexFrom(pieces[0]!.first)
    while ((this.#spans[at]?.pieces[0]?.first ?? Number.POSITIVE_INFINITY) < pieces.at(-1)!.end)
      this.#drop(this.#spans[at]!)
    this.#spans.splice(at, 0, span)
    this.#cache.count(span, bytes)
    return span
  }

  #drop(span: Span): void {
    this.#spans.splice(this.#indexFrom(span.pieces[0]!.first), 1)
    this.#sequential.delete(span)
    this.#cache.drop(span)
  }

  #evict(span: Span): void {
    this.#drop(span)
    if (span.access === 'sequential' || span.bytes <= 2 * EXCERPT_BYTES) return
    const first = span.lastOffset
    const excerpt = pieceAt(span, first).opened?.excerpt(first, EXCERPT_BYTES)
    if (excerpt == null) return
    const piece = {
      ...excerpt,
      first,
      isDeleted: false,
      isExcerpt: true,
      opening: excerpt.opened,
    } as const
    this.#add([piece], 'scattered', excerpt.batch.length + OBJECT_BYTES)
  }

  /** Decompresses the batch of a piece, once. */
  open(piece: Piece): Soon<OpenedBatch> {
    const opened = piece.opening === undefined ? OpenedBatch.atOnce(piece.batch!) : null
    if (opened !== null) piece.opening = this.#opened(piece, opened)
    piece.opening ??= this.#cache.openings.run(async () =>
      this.#opened(piece, await OpenedBatch.of(piece.batch!, this.#cache.clock)),
    )
    return piece.opening
  }

  #opened(piece: Piece, opened: OpenedBatch): OpenedBatch {
    const span = this.#spanAt(piece.end - 1)
    if (span !== undefined && pieceAt(span, piece.end - 1) === piece) this.#keep(span, piece.batch!, opened)
    piece.opened = opened
    return opened
  }

  #keep(span: Span, batch: Buffer, opened: OpenedBatch): void {
    const before = span.openedBytes
    if (before > OPENED_BYTES) {
      for (const piece of span.pieces)
        if (piece.opened !== undefined) piece.opened = piece.opening = undefined
      span.openedBytes = 0
    }
    const unpacked = opened.bytes === batch.length ? 0 : opened.bytes
    span.openedBytes += unpacked + OBJECT_BYTES + recordCountOf(batch)
    this.#cache.count(span, span.openedBytes - before)
    this.#cache.makeSpace(span)
  }

  close(): void {
    this.#isClosed = true
    for (const span of this.#spans.splice(0)) this.#cache.drop(span)
    this.#sequential.clear()
  }
}

function pieceAt({ pieces }: Span, offset: number): Piece {
  return pieces[lowerBound(pieces.length, i => pieces[i]!.end <= offset)]!
}
