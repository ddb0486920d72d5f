import type { CompactedState } from './compaction/compacted-part.ts'
import type { Gap } from './gaps.ts'
import type { EpochStart } from './leader-epochs.ts'
import type { TransactionsState } from './producers/transactions.ts'
import type { SegmentState } from './segments/segment.ts'

/** State of a log in a checkpoint. */
export type LogState = CompactedState & {
  /**
   * The log's number in the journal. It changes with each truncation, so that entries from before the
   * truncation say nothing about later records.
   */
  readonly log: number
  /** The number that the log was created with; its folder is named after it. Left out if it is still the same. */
  readonly created?: number
  readonly topicId: string
  readonly partition: number
  readonly segments: readonly SegmentState[]
  /**
   * The local log start offset: the first offset on this disk. It is also the log start offset, unless
   * `logStart` is set. Left out: 0.
   */
  readonly start?: number
  /** The log start offset, if records before `start` are in the bucket. */
  readonly logStart?: number
  /**
   * The records before this offset are flushed to a segment. The name is a key of the stored checkpoint, and
   * must not change.
   */
  readonly settled: number
  /** The log end offset: the offset after the last record that was appended, durable or not. */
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
