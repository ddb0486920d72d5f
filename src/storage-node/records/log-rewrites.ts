import type { Checkpointer } from './checkpoint/checkpointer.ts'
import { NoRoom } from './compaction/compaction.ts'
import type { CompactionRules } from './compaction/compaction-rules.ts'
import type { Gap } from './gaps.ts'
import type { Renewals } from './journal/renewals.ts'
import type { RepairKind } from './log/log-repairer.ts'
import type { RecordsMeasures } from './measures.ts'
import type { PartitionLog } from './partition-log.ts'
import { isPassing } from './patience.ts'
import type { RecordsStatus } from './records-status.ts'
import type { SegmentFlusher } from './segments/segment-flusher.ts'
import { UnreadableRecords } from './unreadable-records.ts'

export type LogRewritesParts = {
  readonly status: RecordsStatus
  readonly measures: RecordsMeasures
  readonly flusher: Pick<SegmentFlusher, 'flush' | 'flushSoon'>
  readonly checkpointer: Pick<Checkpointer, 'save'>
  readonly renewals: Pick<Renewals, 'deleted'>
  /** {@link LogRemovals.isBusy} */
  readonly isBusy: (log: PartitionLog) => boolean
}

/** Runs the compactions and repairs of one disk, one at a time, and closes the segments that they are to replace. */
export class LogRewrites {
  readonly #parts: LogRewritesParts
  #current: { readonly log: PartitionLog; readonly done: Promise<unknown> } | null = null
  /** Number of repairs that are under way, or wait. */
  #repairs = 0

  constructor(parts: LogRewritesParts) {
    this.#parts = parts
  }

  /** The log that is being rewritten; null: none is. */
  get current(): PartitionLog | null {
    return this.#current?.log ?? null
  }

  /** {@link LogCompaction.run}. Resolves with the error if it could not go on: nothing is lost by that. Null: there is none. */
  async compact(log: PartitionLog, rules: CompactionRules): Promise<unknown> {
    if (this.#repairs > 0) return null
    let failure: unknown = null
    const replaced = ({ to }: Gap, bytes: number): Promise<void> => {
      this.#parts.measures.compactionBytes += bytes
      this.#parts.renewals.deleted(log, to)
      return this.#parts.status.isClosed ? Promise.resolve() : this.#parts.checkpointer.save()
    }
    await this.#run(
      log,
      () => log.compaction.run(rules, replaced).then(() => false),
      error => (failure = error),
    )
    return failure
  }

  /** Lets later records of the log begin a new segment. Resolves when all that are durable now are in closed ones. */
  async roll(log: PartitionLog): Promise<void> {
    if (this.#parts.status.isClosed || log.isDeleted) return
    await this.#parts.flusher.flush(log, log.durableEnd)
    log.segments.close()
  }

  /** {@link LogTrimmer.trim} */
  async trim(log: PartitionLog): Promise<boolean> {
    if (this.#repairs > 0) return false
    if (log.closedRanges.length === 0) await this.roll(log)
    return this.#run(log, () => log.trimmer.trim())
  }

  /** {@link LogRepairer.checkTransactions}. The result is in the next checkpoint. */
  async checkTransactions(log: PartitionLog): Promise<void> {
    await this.#run(log, () => log.repairer.checkTransactions())
  }

  /**
   * Closes the segment that contains the last gap, because only closed segments can be repaired. Returns false if
   * that is not done yet; the caller retries.
   */
  closeGaps(log: PartitionLog): boolean {
    return this.closeSegmentsUpTo(log, log.gaps.all.at(-1)?.to ?? 0)
  }

  /** Brings the records before this offset into closed segments. Returns false if that is not done yet. */
  closeSegmentsUpTo(log: PartitionLog, offset: number): boolean {
    const isClosed = (): boolean => offset <= (log.closedRanges.at(-1)?.to ?? 0)
    if (isClosed()) return true

    if (offset <= log.flushedEnd) log.segments.close()
    else this.#parts.flusher.flushSoon(log)
    return isClosed()
  }

  /** Does the work when the rewrite under way has ended, and begins no compaction meanwhile. On a busy node, repairs would never get a turn otherwise. */
  async beforeCompactions(work: () => Promise<void>): Promise<void> {
    this.#repairs += 1
    try {
      while (this.#current !== null) await this.#current.done
      await work()
    } finally {
      this.#repairs -= 1
    }
  }

  /** {@link LogRepairer.repair}. Resolves with false, too, if the batches end with an error, or if another rewrite is under way. */
  repair(
    log: PartitionLog,
    range: Gap,
    batches: AsyncIterable<Buffer>,
    kind: RepairKind = {},
  ): Promise<boolean> {
    return this.#run(log, () => log.repairer.repair(range, batches, kind))
  }

  /** Runs work that replaces segments of the log. Resolves with whether any were replaced. `stopped` is told why not. */
  async #run(
    log: PartitionLog,
    work: () => Promise<boolean>,
    stopped: (error: unknown) => unknown = () => {},
  ): Promise<boolean> {
    if (this.#parts.status.isClosed || this.#current !== null || this.#parts.isBusy(log)) return false

    const done = work().catch((error: unknown) => {
      // Nothing has changed: what could not be written is tried again later.
      if (error instanceof UnreadableRecords || error instanceof NoRoom || isPassing(error)) stopped(error)
      else this.#parts.status.fail(error)
      return false
    })
    this.#current = { log, done }
    const hasChanged = await done
    this.#current = null

    // The old files are deleted when a checkpoint names the new ones.
    if (hasChanged && !this.#parts.status.isClosed) void this.#parts.checkpointer.save()
    return hasChanged
  }

  /** Ends the rewrite that is under way. What it has not replaced yet stays as it is. */
  async interrupt(): Promise<void> {
    if (this.#current === null) return
    this.#current.log.segments.interruptRewrite()
    await this.#current.done
  }
}
