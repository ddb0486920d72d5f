import type { AsyncDisk } from '../io/async-disk.ts'
import type { Clock } from '../io/clock.ts'

/** The partition of a log, by the id of its topic. */
export type LogOwner = { readonly topicId: string; readonly partition: number }

export type RecordsOptions = {
  readonly folder: string
  /** A segment grows to about this size. */
  readonly segmentBytes?: number
  /** The minimum size of a part of the journal. */
  readonly partBytesMin?: number
  /** Maximum number of bytes that may be in no segment yet, and so in memory. Producers wait while there are more. */
  readonly unsettledBytesMax?: number
  /** Bytes that are written to the journal, and to a segment, at a time. */
  readonly roundBytesMax?: number
  readonly pieceBytes?: number
  /** Most segments that are open at once. */
  readonly openFilesMax?: number
}

export type RecordsParts = {
  readonly disk: AsyncDisk
  readonly clock: Pick<Clock, 'afterPending' | 'epoch' | 'monotonic' | 'timer'>
  readonly events: RecordsEvents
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
  /** Called when writing begins to wait: the disk is full, or the process has too few file descriptors. It goes on by itself. */
  waits(error: unknown): void
  /** Called when a write or a sync has failed. The process must end, and records that were not reported as durable may be lost. */
  failed(error: unknown): void
}
