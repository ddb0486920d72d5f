import type { Checkpointer } from './checkpoint/checkpointer.ts'
import type { Bypass } from './journal/bypass.ts'
import type {
  DeleteEntry,
  EvictEntry,
  ResumeEntry,
  StartEntry,
  TruncateEntry,
} from './journal/journal-entry.ts'
import type { Renewals } from './journal/renewals.ts'
import type { LogRewrites } from './log-rewrites.ts'
import type { LogTable } from './log-table.ts'
import type { PartitionLog } from './partition-log.ts'
import type { SegmentFlusher } from './segments/segment-flusher.ts'
import { encodeTieredEnd, type TieredEnd } from './tiered-end.ts'

export type RemovalEntry = DeleteEntry | StartEntry | EvictEntry | ResumeEntry | TruncateEntry

export type LogRemovalsParts = {
  readonly logs: LogTable
  readonly journal: Pick<Bypass, 'add'>
  readonly flusher: Pick<SegmentFlusher, 'flush' | 'forget' | 'admitted'>
  readonly checkpointer: Pick<Checkpointer, 'deleted'>
  readonly renewals: Pick<Renewals, 'deleted'>
  readonly rewrites: Pick<LogRewrites, 'current' | 'interrupt'>
  /** Resolves when the folder is marked as one that earlier releases must not open. It never does if the records close first. */
  readonly beforeTiers: () => Promise<void>
  readonly failed: (error: unknown) => void
}

/**
 * Deletes logs, and records at either end of a log. The journal is told first, and files are removed only when that is
 * durable: else a crash could leave a log that names files which are gone.
 */
export class LogRemovals {
  readonly #parts: LogRemovalsParts
  /** Called when their entries are durable. */
  readonly #waiting = new Map<RemovalEntry, () => void>()
  /** Logs whose deletion the journal is writing. */
  readonly #deleting = new Set<PartitionLog>()
  /** Until a log that is being truncated has its new number, the journal can take no entry about it. */
  readonly #truncating = new Map<PartitionLog, Promise<void>>()

  constructor(parts: LogRemovalsParts) {
    this.#parts = parts
  }

  /** True if the log is being truncated or deleted, or is gone. */
  isBusy(log: PartitionLog): boolean {
    return this.#truncating.has(log) || this.#deleting.has(log) || !this.#parts.logs.has(log)
  }

  /** Deletes a log. Resolves when its files are gone. Nobody may write to it any more. Earlier writes are still reported when they are durable. */
  async delete(log: PartitionLog): Promise<void> {
    const { rewrites, flusher } = this.#parts
    await this.#truncating.get(log)
    // Another repair of the log may begin when one has ended.
    while (rewrites.current === log) await rewrites.interrupt()
    this.#deleting.add(log)
    await this.#write(log, { kind: 'delete', log: log.number })
    this.#deleting.delete(log)
    await flusher.forget(log)
    await log.files.removeAll()
  }

  /**
   * Removes the batch with this offset, and all later ones. Durable when it resolves. Nobody may write to the log meanwhile. The log gets
   * another number, so that older entries in the journal do not apply to it any more.
   */
  async truncate(log: PartitionLog, offset: number): Promise<void> {
    const truncating = this.#truncate(log, offset).finally(() => this.#truncating.delete(log))
    this.#truncating.set(log, truncating)
    await truncating
  }

  async #truncate(log: PartitionLog, offset: number): Promise<void> {
    const { logs, flusher, failed } = this.#parts
    await flusher.flush(log)
    // A rewrite could join batches across the new end.
    log.segments.interruptRewrite()
    const endOffset = await log.truncator.batchBefore(offset)
    await log.truncator.prepare(endOffset)

    await this.#write(log, { kind: 'truncate', log: logs.takeNumber(), previousLog: log.number, endOffset })
    await log.files.removeUnknown().catch(failed)
  }

  /**
   * Deletes the records before this offset. Resolves when that is durable, and their files are gone. If the offset is after the end of the log, the
   * log must be empty, and nobody may write to it meanwhile.
   */
  async deleteBefore(log: PartitionLog, offset: number): Promise<void> {
    await this.#truncating.get(log)
    if (offset <= log.logStart) return
    const paths = log.truncator.startAt(offset)
    await this.#write(log, { kind: 'start', log: log.number, startOffset: offset })
    this.#parts.renewals.deleted(log, offset)
    await log.files.removeSegments(paths).catch(this.#parts.failed)
  }

  /** Removes the records before this offset from the disk, and not from the log. Does nothing if the log is truncated or deleted first. */
  async evictBefore(log: PartitionLog, offset: number): Promise<void> {
    const { number } = log
    await this.#parts.beforeTiers()
    if (this.isBusy(log) || log.number !== number || offset <= log.start) return
    const paths = log.truncator.evictBefore(offset)
    await this.#write(log, { kind: 'evict', log: number, offset })
    await log.files.removeSegments(paths).catch(this.#parts.failed)
  }

  /** Empties the log, and lets it go on where the bucket ends. Durable when it resolves. Nobody may write to the log meanwhile. */
  async resume(log: PartitionLog, tieredEnd: TieredEnd): Promise<void> {
    await this.#parts.beforeTiers()
    if (this.isBusy(log)) return
    await this.truncate(log, 0)
    if (this.isBusy(log)) return
    log.truncator.resume(tieredEnd)
    await this.#write(log, {
      kind: 'resume',
      log: log.number,
      offset: tieredEnd.end,
      state: encodeTieredEnd(tieredEnd),
    })
  }

  /** Resolves when the entry is durable, and has taken effect. */
  #write(log: PartitionLog, entry: RemovalEntry): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.set(entry, resolve)
      this.#parts.journal.add(log, entry)
    })
  }

  /** Lets an entry take effect that has become durable. */
  written(entry: RemovalEntry): void {
    const { logs, flusher } = this.#parts
    const log = logs.get(entry.kind === 'truncate' ? entry.previousLog : entry.log)
    if (log !== undefined) {
      if (entry.kind === 'start') log.startWritten(entry.startOffset)
      else if (entry.kind === 'truncate') flusher.admitted(-logs.truncate(log, entry))
      else if (entry.kind === 'resume') log.startWritten(log.logStart)
      else if (entry.kind === 'delete') this.#deleted(log)
    }
    this.#waiting.get(entry)?.()
    this.#waiting.delete(entry)
  }

  #deleted(log: PartitionLog): void {
    const { logs, checkpointer, renewals } = this.#parts
    log.deletionWritten()
    checkpointer.deleted(log)
    renewals.deleted(log)
    logs.remove(log.number)
  }
}
