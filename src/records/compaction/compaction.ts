import { headerOf, isControl, lastOffsetOf } from '../../protocol/kafka/record-batch.ts'
import type { Producers } from '../producers.ts'
import type { Segment } from '../segments/segment.ts'
import type { Segments } from '../segments/segments.ts'
import type { Transactions } from '../transactions.ts'
import { LastBatches } from './last-batches.ts'
import { type OldBatch, RecordRewriter, type Rewriter } from './rewriter.ts'

/** Bytes that the rewriter is given at a time. */
export const COMPACTION_BYTES = 256 * 1024

/** All times are epoch milliseconds. */
export type CompactionRules = {
  /** Records from this offset on are not touched. For all records before it, it is known whether they are committed or aborted. */
  readonly before: number
  /** Segments with newer records than this are not touched either: producers may send those again. */
  readonly olderThan: number
  /** Tombstones and markers are deleted if the records before them were compacted before this time: consumers had time to read them. */
  readonly deletedBefore: number
  /** Tombstones and markers stay from this offset on: another replica may have the records that they end. Left out: there is no such replica. */
  readonly compactedElsewhere?: number
  /** Minimum share of the log, from 0 to 1, that must be new since the last compaction. */
  readonly dirtyRatio: number
  /** False: no batch keeps its producer, because a replica may run a release that misreads such a batch. Left out: true. */
  readonly keepsProducers?: boolean
  /** Left out: {@link COMPACTION_BYTES}. */
  readonly pieceBytes?: number
  /** Awaited after each piece: clients need the disk, too. */
  readonly pause?: () => Promise<void>
  /** Left out: the compaction works in this thread. */
  readonly rewriter?: Rewriter
}

type Parts = CompactionRules & {
  readonly segments: Segments
  readonly transactions: Transactions
  readonly producers: Producers
  /** Offset up to which the log was compacted before. */
  readonly compacted: number
  /** Offset before which tombstones and markers have stayed long enough. */
  readonly outlived: number
  readonly segmentBytes: number
  /** Called at the moment when the segments are replaced, with the offset up to which the log is compacted now. */
  readonly reached: (end: number) => void
}

/**
 * Rewrites old segments with only the newest record of each key, as Kafka's log cleaner does. Records keep their offsets, and batches cover all
 * offsets that they covered before, so that no gap is taken for damage. Resolves with whether any were rewritten.
 */
export async function compact(parts: Parts): Promise<boolean> {
  const { segments, compacted, segmentBytes, outlived, compactedElsewhere = outlived } = parts
  const closed = dueSegments(segments, compacted, parts)
  if (closed.length === 0) return false

  const { rewriter = new RecordRewriter() } = parts
  const pass = { ...parts, rewriter, closed, last: new LastBatches(parts.producers) }
  const haveGone = segments.watch()
  await rewriter.begin(Math.min(outlived, compactedElsewhere))
  if (haveGone()) return false
  const end = await learn(pass, haveGone)
  // The newest record of a key may have been truncated: then the one before it stays.
  if (haveGone()) return false
  return segments.replace(closed, rewritten(pass), segmentBytes, { done: () => parts.reached(end) })
}

/** One compaction of the segments `closed`. */
type Pass = Parts & {
  readonly rewriter: Rewriter
  readonly closed: readonly Segment[]
  readonly last: LastBatches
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
async function learn(pass: Pass, haveGone: () => boolean): Promise<number> {
  let end = pass.compacted
  for await (const piece of piecesOf(pass, pass.compacted)) {
    for (const { bytes } of piece) pass.last.note(bytes, headerOf(bytes))
    const hasSpace = await pass.rewriter.learn(piece)
    end = lastOffsetOf(piece.at(-1)!.bytes) + 1
    await pass.pause?.()
    if (!hasSpace || haveGone()) break
  }
  return end
}

async function* rewritten(pass: Pass): AsyncGenerator<Buffer> {
  const { rewriter } = pass
  for await (const piece of piecesOf(pass)) {
    await pass.pause?.()
    for (const batch of await rewriter.rewrite(piece)) yield asBuffer(batch)
  }
  for (const batch of await rewriter.finish()) yield asBuffer(batch)
}

type Piece = (OldBatch & { readonly bytes: Buffer })[]

async function* piecesOf(pass: Pass, from = 0): AsyncGenerator<Piece> {
  const { segments, closed, transactions, last, keepsProducers = true, pieceBytes = COMPACTION_BYTES } = pass
  let piece: Piece = []
  let bytes = 0

  for await (const batch of segments.batchesIn(closed, from)) {
    const header = headerOf(batch)
    piece.push({
      bytes: batch,
      isAborted: transactions.isAborted(batch),
      keepsHeader: (keepsProducers || isControl(batch)) && last.has(batch, header),
    })
    bytes += batch.length
    if (bytes < pieceBytes) continue
    yield piece
    piece = []
    bytes = 0
  }

  if (piece.length > 0) yield piece
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
