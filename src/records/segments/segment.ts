import { join } from 'node:path'
import { SegmentIndex } from './segment-index.ts'

/** A file of whole batches and nothing else, named after its first offset, as Kafka's are. */
export type SegmentState = {
  readonly base: number
  readonly bytes: number
  /** Batches from this offset on were cut off. They may still be in the file, and count in `bytes`. */
  readonly cut?: number
  /** Number of the compaction or repair that wrote the file; left out: neither did. */
  readonly round?: number
  /** Largest timestamp of the first batch, and of all batches. Left out by releases that deleted nothing. */
  readonly first?: number
  readonly latest?: number
}

export type Segment = {
  readonly base: number
  readonly path: string
  readonly first: number
  latest: number
  bytes: number
  cut?: number
  readonly round?: number
  /** Some batches are not what was written. If it is the last one, later batches go to a new file: nobody can repair a file that grows. */
  isDamaged?: boolean
  /** Made when it is first needed, if the segment is older than this process. */
  index: SegmentIndex
  indexing: Promise<void> | null
}

/** Returns a segment that an earlier process has written. */
export function segmentFrom(folder: string, state: SegmentState): Segment {
  return {
    first: Number.POSITIVE_INFINITY,
    latest: Number.POSITIVE_INFINITY,
    ...state,
    path: pathOf(folder, state.base, state.round),
    index: new SegmentIndex(state.base),
    indexing: null,
  }
}

export function stateOf({ base, bytes, cut, round, first, latest }: Segment): SegmentState {
  return {
    base,
    bytes,
    ...(round === undefined ? {} : { round }),
    ...(Number.isFinite(latest) ? { first, latest } : {}),
    ...(cut === undefined ? {} : { cut }),
  }
}

/** Returns the name that Kafka gives the file. If compaction has written it, the name also has the number of the round. */
export function segmentName(base: number, round?: number): string {
  return `${String(base).padStart(20, '0')}${round === undefined ? '' : `.${round}`}.log`
}

export function isSegmentName(name: string): boolean {
  return /^\d{20}(\.\d+)?\.log$/.test(name)
}

export function pathOf(folder: string, base: number, round?: number): string {
  return join(folder, segmentName(base, round))
}
