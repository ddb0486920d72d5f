import type { CompactedState } from './compaction/compacted-part.ts'
import type { Gap } from './gaps.ts'
import type { EpochStart } from './leader-epochs.ts'
import type { TransactionsState } from './producers/transactions.ts'
import type { SegmentState } from './segments/segment.ts'

/** State of a log in a checkpoint. */
export type LogState = CompactedState & {
  /** The log's number in the journal. It changes with each cut, so that entries from before the cut say nothing about later records. */
  readonly log: number
  /** The number that the log was created with; its folder is named after it. Left out if it is still the same. */
  readonly created?: number
  readonly topicId: string
  readonly partition: number
  readonly segments: readonly SegmentState[]
  /** The offset of the first record that is kept here; left out: 0. */
  readonly start?: number
  /** The log start offset, if records before `start` are in the bucket. */
  readonly logStart?: number
  /** Offset after the last record that is flushed to a segment. The name is part of the stored format. */
  readonly settled: number
  /** Offset after the last record that was admitted, durable or not. */
  readonly end: number
  /** Records before this offset were known to be committed; left out: 0. */
  readonly committed?: number
  readonly epochs: readonly EpochStart[]
  /** Left out: there are none. */
  readonly transactions?: TransactionsState
  readonly gaps: readonly Gap[]
}

export function emptyLog(log: number, topicId: string, partition: number): LogState {
  return { log, topicId, partition, segments: [], settled: 0, end: 0, epochs: [], gaps: [] }
}
