import type { Gap } from '../gaps.ts'
import type { ClosedSegment } from '../segments/segment-list.ts'
import type { CompactedPart, Tombstones } from './compacted-part.ts'
import type { Rewriter } from './rewriter.ts'

/** All times are epoch milliseconds. */
export type CompactionRules = {
  /** Records from this offset on are not touched. For all records before it, it is known whether they are committed or aborted. */
  readonly before: number
  /** Segments with newer records than this are not touched either. */
  readonly olderThan: number
  /** Records from before this time are compacted, however few they are. Left out: there is no such time. */
  readonly overdueBefore?: number
  /** Tombstones and markers are deleted if the records before them were compacted before this time: consumers had time to read them. */
  readonly deletedBefore: number
  /** Tombstones and markers stay from this offset on: another replica may have the records that they end. Left out: there is no such replica. */
  readonly compactedElsewhere?: number
  /** Minimum share of the log, from 0 to 1, that must be new since the last compaction. */
  readonly dirtyRatio: number
  /** Segments are joined only if their records are no further apart in time. Left out: there is no such limit. */
  readonly joinedMsMax?: number
  /** Returns the bytes that may be written now. Left out: any number. */
  readonly space?: () => number
  /** Left out: {@link COMPACTION_BYTES}. */
  readonly pieceBytes?: number
  /** Memory for keys. Left out: {@link KEY_BYTES}. */
  readonly keyBytes?: number
  /** Awaited after each piece: clients need the disk, too. */
  readonly pause?: () => Promise<void>
  /** Left out: the compaction works in this thread. */
  readonly rewriter?: Rewriter
}

/** What a compaction would do now. */
export type DueWork = {
  /** The segments that it may touch. */
  readonly closed: readonly ClosedSegment[]
  /** The offsets whose keys it would learn; none if too little is new. */
  readonly dirty: Gap
  /** The tombstones and markers that it would delete. */
  readonly tombstones: readonly Tombstones[]
}

/** Returns null if there is nothing to do. `all`: the closed segments of the log. */
export function dueWork(
  all: readonly ClosedSegment[],
  compacted: CompactedPart,
  rules: CompactionRules,
): DueWork | null {
  const { before, olderThan, overdueBefore = Number.NEGATIVE_INFINITY } = rules
  const open = all.findIndex(
    ({ segment: { latest }, end }) => end > before || (Number.isFinite(latest) && latest >= olderThan),
  )
  const closed = open < 0 ? all : all.slice(0, open)
  const end = closed.at(-1)?.end ?? 0

  const dirty = dirtyBytes(closed, compacted.end)
  const isOverdue = closed.some(one => one.end > compacted.end && one.segment.first < overdueBefore)
  const isDirty = dirty > 0 && (isOverdue || dirty >= rules.dirtyRatio * dirtyBytes(closed, 0))
  const tombstones = compacted.due(rules.deletedBefore, Math.min(end, rules.compactedElsewhere ?? end))
  if (!isDirty && tombstones.length === 0) return null
  const from = isDirty ? Math.max(compacted.end, closed[0]!.segment.base) : compacted.end
  return { closed, tombstones, dirty: { from, to: isDirty ? end : from } }
}

/** Estimates the bytes from the offset `compacted` on: all records of one segment count as equally long. */
export function dirtyBytes(closed: readonly ClosedSegment[], compacted: number): number {
  const share = ({ segment: { base }, end }: ClosedSegment): number =>
    Math.min(1, Math.max(0, (end - compacted) / (end - base)))
  return closed.reduce((sum, one) => sum + Math.ceil(share(one) * one.segment.bytes), 0)
}
