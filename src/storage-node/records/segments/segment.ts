import { join } from 'node:path'
import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { timeOr } from './segment-file.ts'
import type { IndexState } from './segment-index.ts'
import { SegmentIndex } from './segment-index.ts'
import type { ReaderParts } from './segment-reader.ts'
import { TrustedBytes } from './trusted-bytes.ts'

/** A file of whole batches and nothing else, named after its first offset, as Kafka's are. */
export type SegmentState = {
  readonly base: number
  readonly bytes: number
  /**
   * The segment was truncated at this offset. The batches from it on may still be in the file, and count in
   * `bytes`. The name is a key of the stored checkpoint, and must not change.
   */
  readonly cut?: number
  /** Number of the compaction or repair that wrote the file; left out: neither did. */
  readonly round?: number
  /** Largest timestamp of the first batch, and of all batches. Left out by releases that deleted nothing. */
  readonly first?: number
  readonly latest?: number
  /** When its newest batch came to this node, in epoch milliseconds. Left out by releases up to 0.8. */
  readonly arrivedAt?: number
  /** Left out: it is made when it is first needed. */
  readonly index?: IndexState
  readonly isDamaged?: true
  /** Time at which all of it was last checked, in epoch milliseconds; left out: never. */
  readonly checkedAt?: number
}

export type Segment = {
  readonly base: number
  readonly path: string
  readonly first: number
  latest: number
  arrivedAt?: number
  /** When its first batch came, or the newest one before this process started. */
  openedAt?: number
  bytes: number
  /** The offset at which the segment was truncated ({@link SegmentState.cut}). */
  cut?: number
  readonly round?: number
  /** Some batches are not what was written. If it is the last one, later batches go to a new file: nobody can repair a file that grows. */
  isDamaged?: boolean
  checkedAt?: number
  index: SegmentIndex
  indexing: Promise<void> | null
  readonly trusted: TrustedBytes
}

export function segmentFrom(folder: string, state: SegmentState): Segment {
  return {
    first: Number.POSITIVE_INFINITY,
    latest: Number.POSITIVE_INFINITY,
    ...state,
    path: join(folder, segmentName(state.base, state.round)),
    index: new SegmentIndex(state.index ?? state.base),
    indexing: null,
    trusted: new TrustedBytes(),
  }
}

/** Returns a segment without batches, whose first one will be this. `now`: epoch milliseconds. */
export function segmentFor(folder: string, batch: Buffer, now: number, round?: number): Segment {
  const first = timeOr(batch, now)
  const state = { base: baseOffsetOf(batch), bytes: 0, first, latest: first }
  return segmentFrom(folder, round === undefined ? state : { ...state, round })
}

/** Notes that these batches were written to the end of the segment. `arrivedAt`: {@link SegmentState.arrivedAt}. */
export function extend(
  segment: Segment,
  batches: readonly Buffer[],
  arrivedAt: number | undefined,
  parts: Pick<ReaderParts, 'now' | 'intervalBytes'>,
): void {
  const now = parts.now()
  const { index, bytes: before } = segment
  const isIndexed = index.bytes === before
  for (const batch of batches) {
    if (isIndexed) index.add(batch, parts.intervalBytes)
    segment.bytes += batch.length
    segment.latest = Math.max(segment.latest, timeOr(batch, now))
  }
  if (arrivedAt !== undefined) {
    segment.openedAt ??= segment.arrivedAt ?? arrivedAt
    segment.arrivedAt = arrivedAt
  }
  segment.trusted.add(before, segment.bytes, now)
}

/** True if the index covers all batches of the segment, and no others. */
export function isIndexed({ index, bytes, cut }: Segment): boolean {
  return index.bytes >= bytes && (cut === undefined || index.end.offset <= cut)
}

export function stateOf({
  base,
  bytes,
  cut,
  round,
  first,
  latest,
  arrivedAt,
  index,
  isDamaged,
  checkedAt,
}: Segment): SegmentState {
  return {
    base,
    bytes,
    ...(round === undefined ? {} : { round }),
    ...(Number.isFinite(latest) ? { first, latest } : {}),
    ...(arrivedAt === undefined ? {} : { arrivedAt }),
    ...(cut === undefined ? {} : { cut }),
    ...(index.isExact && index.bytes > 0 ? { index: index.state } : {}),
    ...(isDamaged === true ? { isDamaged } : {}),
    ...(checkedAt === undefined ? {} : { checkedAt }),
  }
}

/**
 * Returns the name that Kafka gives the file. If a compaction or repair has written it, the name also has the
 * number of that rewrite ({@link SegmentState.round}).
 */
export function segmentName(base: number, round?: number): string {
  return `${String(base).padStart(20, '0')}${round === undefined ? '' : `.${round}`}.log`
}

export function isSegmentName(name: string): boolean {
  return /^\d{20}(\.\d+)?\.log$/.test(name)
}

/** True for every file that a log puts into its folder. Other files are somebody else's, and stay. */
export function isOwnName(name: string): boolean {
  return /^\d{20}(\.\d+)?\.(log|index|aborted)$/.test(name)
}

/** Returns the path of the index beside a segment. */
export function indexPath(path: string): string {
  return path.replace(/\.log$/, '.index')
}

/** Returns the latest {@link SegmentState.arrivedAt}; undefined: none of them knows it. */
export function newestArrival(segments: readonly Segment[]): number | undefined {
  const times = segments.flatMap(({ arrivedAt }) => arrivedAt ?? [])
  return times.length === 0 ? undefined : times.reduce((a, b) => Math.max(a, b))
}
