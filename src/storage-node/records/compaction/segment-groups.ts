import type { SegmentLimits } from '../segments/segment-file.ts'
import type { ClosedSegment } from '../segments/segment-list.ts'

/** A segment of this size is joined with any neighbour. */
const TINY_BYTES = 4_096

/** `changes`: compaction would remove something from it. */
export type Scanned = ClosedSegment & { readonly changes: boolean }

/** Parts the segments into runs of neighbours that fit into one segment, by size and by time. */
export function neighbours(
  closed: readonly ClosedSegment[],
  { segmentBytes, segmentMs }: SegmentLimits,
): ClosedSegment[][] {
  const runs: ClosedSegment[][] = []
  let bytes = 0
  for (const one of closed) {
    const run = runs.at(-1)
    bytes += one.segment.bytes
    if (
      run !== undefined &&
      bytes <= segmentBytes &&
      !(one.segment.latest - run[0]!.segment.first > segmentMs)
    )
      run.push(one)
    else {
      runs.push([one])
      bytes = one.segment.bytes
    }
  }
  return runs
}

/**
 * Returns the groups of these neighbours that are each to become one segment. One from which nothing goes is taken
 * only if the others together are as large. So its size doubles each time, and no byte is copied often for that.
 */
export function worthRewriting(run: readonly Scanned[]): Scanned[][] {
  const unchanged = run.filter(({ changes }) => !changes)
  if (unchanged.length === 0) return run.length === 0 ? [] : [[...run]]
  const largest = unchanged.reduce((a, b) => (b.segment.bytes > a.segment.bytes ? b : a))
  const others = bytesIn(run) - largest.segment.bytes
  if (run.length > 1 && largest.segment.bytes <= Math.max(others, TINY_BYTES)) return [[...run]]
  const at = run.indexOf(largest)
  return [...worthRewriting(run.slice(0, at)), ...worthRewriting(run.slice(at + 1))]
}

export function bytesIn(group: readonly ClosedSegment[]): number {
  return group.reduce((sum, { segment }) => sum + segment.bytes, 0)
}
