import type { AsyncDisk } from '../../shared/io/async-disk.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { ROUND_BYTES_MAX } from './journal/journal.ts'
import { PIECE_BYTES } from './segments/segment-flusher.ts'
import { INTERVAL_BYTES } from './segments/segment-index.ts'

/** The partition of a log, by the id of its topic. */
export type LogOwner = { readonly topicId: string; readonly partition: number }

const MIB = 1024 * 1024

/** Limits of this module. The simulator draws small ones, so that short runs reach them all. */
export const RECORDS_LIMITS = {
  /** A segment grows to about this size. */
  segmentBytes: 1024 * MIB,
  /** Sizes of a journal file. After a crash each is read in one piece. */
  partBytesMin: MIB,
  partBytesMax: 64 * MIB,
  /** Most bytes that may be in no segment yet, and so in memory. Producers wait while there are more. */
  unflushedBytesMax: 48 * MIB,
  /** Bytes that are written to the journal at a time, and from which on a log is written to its segment. */
  roundBytesMax: ROUND_BYTES_MAX,
  pieceBytes: PIECE_BYTES,
  /** A log that brings so many bytes to one group commit goes past the journal. */
  placedBytesMin: 128 * 1024,
  /** Most files of logs that are open at once. */
  openFilesMax: 300,
  /** Memory for the indexes that were read last. */
  indexBytesMax: 12 * MIB,
  indexIntervalBytes: INTERVAL_BYTES,
  /** {@link AppenderParts.unstoredBytesMax} */
  unstoredBytesMax: 512 * 1024,
  /** {@link PageRows} */
  abortedRowsMin: 64,
  abortedRowsMax: 8_192,
  /** {@link CheckpointWriterParts.changesBytesMin} */
  changesBytesMin: 256 * 1024,
  /** Most pairs of a producer and a partition that are remembered. */
  producersMax: 500_000,
  /** Least time between two renewals of the journal's files, which remove deleted records from them. */
  renewalMs: 20_000,
}
export type RecordsLimits = Readonly<typeof RECORDS_LIMITS>

export type RecordsOptions = Partial<RecordsLimits> & { readonly folder: string }

export type RecordsParts = {
  readonly disk: AsyncDisk
  readonly clock: Pick<Clock, 'afterPending' | 'epoch' | 'monotonic' | 'timer'>
  readonly events: RecordsEvents
  /** Returns the free space on the disk, in bytes. Left out: there is plenty. */
  readonly freeBytes?: () => number
  /** Salt of a new journal: {@link JournalStart.salt}. */
  readonly salt: number
}

export type RecordsEvents = {
  /** Called when something on the disk is damaged. */
  damaged(text: string): void
  /**
   * Called once at a start if these logs may lack records that were durable; null: any log may. The journal still shows the loss at that time: the
   * process may end before anybody else hears of it.
   */
  lost(logs: readonly LogOwner[] | null): void
  /** Called when an index was missing or damaged. It is made again from the records. */
  indexLost?(path: string): void
  /** Called when a producer is forgotten before its time, after so many idle milliseconds. */
  producerEvicted?(idleMs: number): void
  /** Called when writing begins to wait: the disk is full, or the process has too few file descriptors. It goes on by itself. */
  waits(error: unknown): void
  /** Called when a write or a sync has failed. The process must end, and records that were not reported as durable may be lost. */
  failed(error: unknown): void
}
