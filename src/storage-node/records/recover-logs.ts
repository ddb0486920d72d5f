import { inParallel } from '../../shared/base/in-parallel.ts'
import { type Checkpoint, FORMAT } from './checkpoint/checkpoint.ts'
import type { Checkpointer } from './checkpoint/checkpointer.ts'
import type { Journal } from './journal/journal.ts'
import type { FoundJournal } from './journal/journal-recovery.ts'
import { JournalReplay } from './journal/journal-replay.ts'
import type { LogTable } from './log-table.ts'
import type { PartitionLog } from './partition-log.ts'
import type { RecordsEvents } from './records-parts.ts'
import type { RecordsStatus } from './records-status.ts'
import type { SegmentFlusher } from './segments/segment-flusher.ts'

/** Logs whose folders are cleaned at a time. */
const FOLDERS_AT_ONCE = 4

export type RecoveryParts = {
  /** The logs of the checkpoint. */
  readonly logs: LogTable
  readonly journal: Pick<Journal, 'removeLeftovers'>
  readonly flusher: Pick<SegmentFlusher, 'admitted' | 'wrote' | 'flushAll'>
  readonly checkpointer: Pick<Checkpointer, 'changed' | 'save'>
  readonly status: RecordsStatus
  readonly events: Pick<RecordsEvents, 'damaged' | 'lost'>
}

/**
 * Replays the journal after a start. Its batches are flushed in the background. If the journal is damaged, unfinished or of an older format, they are
 * flushed before this resolves.
 */
export async function recoverLogs(
  parts: RecoveryParts,
  checkpoint: Checkpoint | null,
  found: FoundJournal,
): Promise<void> {
  const { logs, flusher, checkpointer, status, events } = parts
  const replay = new JournalReplay(checkpoint, {
    logs,
    admitted: bytes => flusher.admitted(bytes),
    damaged: text => events.damaged(text),
  })
  await replay.run(found)
  reportLost(parts, replay.lost)

  for (const log of logs.all) log.recovery.forgetLost()
  const { paths, damage, isUnfinished, next } = found
  await removeLeftovers(parts, paths.length > 0)

  const isCurrent = checkpoint?.format === FORMAT && damage.length === 0
  if (paths.length === 0 && isCurrent) return
  for (const log of replay.inJournal) checkpointer.changed(log)
  flusher.wrote(replay.inJournal, 1)
  // A new journal file begins, so everything in older ones must be flushed.
  if (isCurrent && !isUnfinished) return flusher.wrote([], next.sequence)

  await flusher.flushAll()
  if (!status.hasFailed) await checkpointer.save(next.sequence)
  // The journal stays: it is the only place that has these records.
  status.throwIfFailed()
}

/** Reports the logs that may have lost something; null: any log may have. */
function reportLost({ logs, events }: RecoveryParts, lost: readonly PartitionLog[] | null): void {
  for (const log of lost ?? logs.all) log.recovery.sealSegments()
  if (lost?.length === 0) return
  events.lost(lost?.map(({ topicId, partition }) => ({ topicId, partition })) ?? null)
}

/** Removes files that a crash has left behind: segments that no checkpoint knew yet, and logs that were deleted. */
async function removeLeftovers({ logs, journal }: RecoveryParts, hasJournal: boolean): Promise<void> {
  const written = [...logs.all].filter(({ compaction }) => hasJournal || compaction.end > 0)
  await inParallel(written, FOLDERS_AT_ONCE, log => log.files.removeUnknown())
  await journal.removeLeftovers()
  await logs.removeUnknownFolders()
}
