import { headerOf, lastOffsetOf } from '../../protocol/kafka/record-batch.ts'
import type { Segment } from '../segments/segment.ts'
import type { Segments } from '../segments/segments.ts'
import type { Transactions } from '../transactions.ts'
import { type OldBatch, RecordRewriter, type Rewriter } from './rewriter.ts'

/** Bytes that the rewriter is given at a time. */
const PIECE_BYTES = 256 * 1024

/** All times are epoch milliseconds. */
export type CompactionRules = {
  /** Records from this offset on are not touched. For all records before it, it is known whether they are committed or aborted. */
  readonly before: number
  /** Segments with newer records than this are not touched either: producers may send those again. */
  readonly olderThan: number
  /** Records without a value are deleted if the older records of their key were removed before this time: consumers had time to read them. */
  readonly deletedBefore: number
  /** Records without a value stay from this offset on: another replica may have older records of their keys. Left out: there is no such replica. */
  readonly compactedElsewhere?: number
  /** Minimum share of the log, from 0 to 1, that must be new since the last compaction. */
  readonly dirtyRatio: number
  /** Awaited after each piece: clients need the disk, too. */
  readonly pause?: () => Promise<void>
  /** Left out: the compaction works in this thread. */
  readonly rewriter?: Rewriter
}

type Parts = CompactionRules & {
  readonly segments: Segments
  readonly transactions: Transactions
  /** Offset up to which the log was compacted before. */
  readonly compacted: number
  /** Offset before which records without a value have stayed long enough. */
  readonly outlived: number
  readonly segmentBytes: number
}

/**
 * Rewrites old segments with only the newest record of each key, as Kafka's log cleaner does. Records keep their offsets, and batches cover all
 * offsets that they covered before, so that no gap is taken for damage. Returns the offset up to which the log is compacted now; null: nothing was
 * done.
 */
export async function compact(parts: Parts): Promise<number | null> {
  const { segments, compacted, segmentBytes, outlived, compactedElsewhere = outlived } = parts
  const closed = dueSegments(segments, compacted, parts)
  if (closed.length === 0) return null

  const { rewriter = new RecordRewriter() } = parts
  const haveGone = segments.watch()
  await rewriter.begin(Math.min(outlived, compactedElsewhere))
  if (haveGone()) return null
  const end = await learn(rewriter, closed, parts, haveGone)
  // The newest record of a key may have been cut off: then the one before it stays.
  if (haveGone()) return null
  return (await segments.replace(closed, rewritten(rewriter, closed, parts), segmentBytes)) ? end : null
}

/** Returns the segments that a compaction would rewrite now; none if too little is new since the offset `compacted`. */
export function dueSegments(
  segments: Segments,
  compacted: number,
  rules: CompactionRules,
): readonly Segment[] {
  const closed = segments.closedBefore(rules.before, rules.olderThan)
  const dirty = bytesOf(closed.filter(({ base }) => base >= compacted))
  return dirty === 0 || dirty < rules.dirtyRatio * bytesOf(closed) ? [] : closed
}

function bytesOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Resolves with the offset up to which the newest record of each key is known. */
async function learn(
  rewriter: Rewriter,
  closed: readonly Segment[],
  parts: Parts,
  haveGone: () => boolean,
): Promise<number> {
  let end = parts.compacted
  for await (const piece of piecesOf(closed, parts, parts.compacted)) {
    const hasSpace = await rewriter.learn(piece)
    end = lastOffsetOf(piece.at(-1)!.bytes) + 1
    await parts.pause?.()
    if (!hasSpace || haveGone()) break
  }
  return end
}

async function* rewritten(
  rewriter: Rewriter,
  closed: readonly Segment[],
  parts: Parts,
): AsyncGenerator<Buffer> {
  for await (const piece of piecesOf(closed, parts)) {
    await parts.pause?.()
    for (const batch of await rewriter.rewrite(piece)) yield asBuffer(batch)
  }
  for (const batch of await rewriter.finish()) yield asBuffer(batch)
}

type Piece = (OldBatch & { readonly bytes: Buffer })[]

async function* piecesOf(
  closed: readonly Segment[],
  { segments, transactions }: Parts,
  from = 0,
): AsyncGenerator<Piece> {
  let piece: Piece = []
  let bytes = 0

  for await (const batch of segments.batchesIn(closed, from)) {
    const { producerId, baseOffset } = headerOf(batch)
    piece.push({ bytes: batch, isAborted: transactions.hasAborted(producerId, baseOffset) })
    bytes += batch.length
    if (bytes < PIECE_BYTES) continue
    yield piece
    piece = []
    bytes = 0
  }

  if (piece.length > 0) yield piece
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
