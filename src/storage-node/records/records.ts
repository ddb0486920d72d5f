import { join } from 'node:path'
import { assert } from '../../shared/base/assert.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import type { Checkpoint } from './checkpoint/checkpoint.ts'
import { COPIES, DamagedCheckpoint } from './checkpoint/checkpoint.ts'
import { CheckpointWriter } from './checkpoint/checkpoint-writer.ts'
import { Checkpointer } from './checkpoint/checkpointer.ts'
import { FolderFormat } from './checkpoint/format-file.ts'
import { readCheckpoint } from './checkpoint/read-checkpoint.ts'
import { Bypass } from './journal/bypass.ts'
import { Journal, type JournalStart } from './journal/journal.ts'
import type { BatchEntry, JournalEntry, PlacedEntry } from './journal/journal-entry.ts'
import { payloadOf } from './journal/journal-entry.ts'
import { readJournal } from './journal/journal-recovery.ts'
import { placedBytes } from './journal/placed-batches.ts'
import { Renewals } from './journal/renewals.ts'
import { LogRemovals } from './log-removals.ts'
import { LogRewrites } from './log-rewrites.ts'
import { emptyLog } from './log-state.ts'
import { LogTable } from './log-table.ts'
import { RecordsMeasures } from './measures.ts'
import type { PartitionLog, SharedLogParts } from './partition-log.ts'
import { Patience } from './patience.ts'
import { ProducerTable } from './producers/producer-table.ts'
import type { RecordsLimits, RecordsOptions, RecordsParts } from './records-parts.ts'
import { RECORDS_LIMITS } from './records-parts.ts'
import { RecordsStatus } from './records-status.ts'
import { recoverLogs } from './recover-logs.ts'
import { OpenFiles } from './segments/open-files.ts'
import { RowFiles } from './segments/row-files.ts'
import { SegmentFlusher } from './segments/segment-flusher.ts'
import type { TieredEnd } from './tiered-end.ts'

/** What has changed gets into a checkpoint after this time, even if the journal is far from full. */
const CHECKPOINT_MS = 60_000
/** While a checkpoint is under way, no more is flushed if the journal has so many files. */
const PARTS_MAX = 4
/** A journal file takes this share of the free space at most. */
const FREE_SHARE = 1 / 16

/**
 * Entry point of this module: the partition logs of one disk. New batches go to the journal first, synced together with those of all other logs, and later
 * to a segment of their own log.
 *
 * ```
 *  checkpoint                            the format of the folder                         (format-file.ts)
 *  checkpoint.a, checkpoint.b            the state of every log, twice                    (sections.ts)
 *  journal/0000000007.journal            batches of all logs that are in no segment yet   (journal-file.ts, journal-frame.ts)
 *  logs/<topic id>-3.12/00...0.log       batches of partition 3; 12 is the log's number   (segment.ts)
 *  logs/<topic id>-3.12/00...0.4.log     the same, rewritten by compaction                (compaction.ts)
 *  logs/<topic id>-3.12/00...0.index     offsets and times in that segment                (segment-index.ts)
 *  logs/<topic id>-3.12/00...1.aborted   aborted transactions                             (aborted-index.ts)
 * ```
 */
export class Records {
  readonly measures = new RecordsMeasures()
  readonly #limits: RecordsLimits
  readonly #parts: RecordsParts
  readonly #status: RecordsStatus
  readonly #files: OpenFiles
  readonly #shared: SharedLogParts
  readonly #logs: LogTable
  readonly #patience: Patience
  readonly #journal: Journal
  readonly #bypass: Bypass
  readonly #beforeGroupCommit: (() => void)[] = []
  readonly #flusher: SegmentFlusher
  readonly #checkpointer: Checkpointer
  readonly #renewals: Renewals
  readonly #removals: LogRemovals
  /** Compaction and repair. */
  readonly rewrites: LogRewrites
  #lookedAt: number

  /** Opens the logs of a disk, and recovers what a crash has left. Throws {@link UnreadableCheckpoint} and what the disk throws. */
  static async open(options: RecordsOptions, parts: RecordsParts): Promise<Records> {
    const { disk, events, salt } = parts
    const journal = join(options.folder, 'journal')
    for (const folder of [journal, join(options.folder, 'logs')]) await disk.makeFolder(folder)
    const checkpoint = await readCheckpoint(disk, options.folder)
    const start = checkpoint?.journal ?? { sequence: 1, frame: 1, salt }
    const found = await readJournal(disk, journal, start, checkpoint ?? {})
    if (checkpoint === null && found.paths.length > 0)
      throw new DamagedCheckpoint(join(options.folder, COPIES[0]!), 'missing')
    for (const text of found.damage) events.damaged(text)

    const records = new Records(options, parts, checkpoint, found.next)
    await recoverLogs(
      {
        logs: records.#logs,
        journal: records.#journal,
        flusher: records.#flusher,
        checkpointer: records.#checkpointer,
        status: records.#status,
        events,
      },
      checkpoint,
      found,
    )
    return records
  }

  private constructor(
    options: RecordsOptions,
    parts: RecordsParts,
    checkpoint: Checkpoint | null,
    start: JournalStart,
  ) {
    const { folder, ...given } = options
    const limits = { ...RECORDS_LIMITS, ...given }
    const { disk, clock, events, freeBytes = () => Number.POSITIVE_INFINITY } = parts
    const { measures } = this
    const status = new RecordsStatus(error => events.failed(error))
    const failed = status.fail
    const runDueWork = (): void => this.#flusher.runDueWork()
    const patience = new Patience({ clock, waits: error => events.waits(error) })
    this.#limits = limits
    this.#parts = parts
    this.#patience = patience
    this.#status = status
    this.#lookedAt = clock.epoch()
    this.#files = new OpenFiles({ disk, max: limits.openFilesMax, synced: runDueWork, failed })

    const journalParts = {
      ...parts,
      ...limits,
      patience,
      measures,
      failed,
      folder: join(folder, 'journal'),
      partBytesMax: () => Math.min(limits.partBytesMax, FREE_SHARE * freeBytes()),
      beforeRound: () => {
        for (const append of this.#beforeGroupCommit) append()
        this.#bypass.release()
      },
      written: (entries: readonly JournalEntry[], part: number) => this.#written(entries, part),
    }
    const journal = new Journal(journalParts, start)
    this.#journal = journal
    this.#bypass = new Bypass({
      clock,
      failed,
      runBytesMin: limits.placedBytesMin,
      journal: entry => journal.add(entry),
      askForRound: () => journal.writeSoon(),
      flushed: bytes => this.#flusher.flushed(bytes),
    })
    this.#flusher = new SegmentFlusher({
      ...limits,
      patience,
      failed,
      batches: () => this.#shared.tails.batches,
      isAhead: () => this.#isFlushingAhead,
      flushedBefore: part => void (status.isClosed || status.hasFailed || this.#checkpointer.save(part)),
    })
    const pause = (): Promise<void> => new Promise(resolve => clock.afterPending(resolve))
    const format = new FolderFormat(disk, folder, checkpoint?.hasTiers === true)
    this.#checkpointer = new Checkpointer({
      journal,
      patience,
      measures,
      failed,
      writer: new CheckpointWriter({ ...limits, disk, folder, pause, format }, checkpoint?.number ?? 0),
      files: this.#files,
      logs: () => this.#logs.all,
      nextLog: () => this.#logs.nextNumber,
      ended: runDueWork,
    })
    const renewed = (part: number): void => this.#flusher.wrote([], part)
    this.#renewals = new Renewals({ journal, renewed, apartMs: limits.renewalMs, now: () => clock.epoch() })

    this.#shared = this.#sharedParts()
    const logs = new LogTable(join(folder, 'logs'), this.#shared, checkpoint?.nextLog ?? 1)
    for (const state of checkpoint?.logs ?? []) logs.add(state)
    this.#shared.producerTable.sort()
    this.#logs = logs

    const writers = { flusher: this.#flusher, checkpointer: this.#checkpointer, renewals: this.#renewals }
    this.rewrites = new LogRewrites({
      ...writers,
      status,
      measures,
      isBusy: log => this.#removals.isBusy(log),
    })
    this.#removals = new LogRemovals({
      ...writers,
      logs,
      failed,
      journal: this.#bypass,
      rewrites: this.rewrites,
      async beforeTiers() {
        await patience.run(() => format.allowTiers()).catch(failed)
        if (status.isClosed || status.hasFailed) await new Promise(() => {})
      },
    })
  }

  #sharedParts(): SharedLogParts {
    const { disk, clock, events } = this.#parts
    const limits = this.#limits
    const evicted = (idleMs: number): void => {
      this.measures.evictedProducers += 1
      events.producerEvicted?.(idleMs)
    }
    return {
      disk,
      files: this.#files,
      rows: new RowFiles(this.#files, limits.indexBytesMax, this.#parts.salt),
      producerTable: new ProducerTable({ max: limits.producersMax, evicted }),
      tails: { spareBytes: limits.unflushedBytesMax / 3, batches: 0 },
      segmentBytes: limits.segmentBytes,
      intervalBytes: limits.indexIntervalBytes,
      unstoredBytesMax: limits.unstoredBytesMax,
      pageRows: { min: limits.abortedRowsMin, max: limits.abortedRowsMax },
      now: () => clock.epoch(),
      indexLost: path => events.indexLost?.(path),
      changed: log => this.#checkpointer.changed(log),
      journal: (log, entry) => {
        assert(!this.#status.isClosed, 'nothing is written to records that are closed')
        this.#flusher.admitted(entry.kind === 'batch' ? entry.batch.length : 0)
        this.#bypass.add(log, entry)
      },
    }
  }

  /** Flushing waits for the syncs of a checkpoint file by file, and producers for that: so they are slowed down evenly. */
  get #isFlushingAhead(): boolean {
    const { isRunning, parts } = this.#checkpointer
    return isRunning && (this.#files.unsyncedBytes > 2 * this.#limits.partBytesMax || parts > PARTS_MAX)
  }

  /** Calls back each time just before the journal syncs. What the callback appends shares that sync. */
  beforeEachSync(append: () => void): void {
    this.#beforeGroupCommit.push(append)
  }

  get logs(): Iterable<PartitionLog> {
    return this.#logs.all
  }

  get logCount(): number {
    return this.#logs.count
  }

  /** Bytes of all logs. */
  get bytes(): number {
    let sum = 0
    for (const log of this.#logs.all) sum += log.bytes
    return sum
  }

  /** Bytes that were admitted and are in no segment yet. */
  get unflushedBytes(): number {
    return this.#flusher.bytes
  }

  get unflushedBytesMax(): number {
    return this.#limits.unflushedBytesMax
  }

  /** The number of the journal's next frame. It never decreases on one disk, unless the disk loses synced data. */
  get nextFrame(): number {
    return this.#journal.next.frame
  }

  /** A number that identifies the write that is under way; null: there is none. */
  get writing(): number | null {
    const placing = this.#bypass.writing
    return placing === null ? this.#journal.writing : -placing
  }

  /** {@link Patience.error} */
  get awaitedError(): unknown {
    return this.#patience.error
  }

  /** Pairs of a producer and a log that are remembered. */
  get producerCount(): number {
    return this.#shared.producerTable.count
  }

  /** Files of segments that are open now. */
  get openFiles(): number {
    return this.#files.count
  }

  /** Creates an empty log. */
  create(topicId: string, partition: number): PartitionLog {
    const number = this.#logs.takeNumber()
    const log = this.#logs.add(emptyLog(number, topicId, partition))
    this.#journal.add({ kind: 'create', log: number, topicId, partition })
    this.#checkpointer.changed(log)
    return log
  }

  /** {@link LogRemovals.delete} */
  delete(log: PartitionLog): Promise<void> {
    return this.#removals.delete(log)
  }

  /** {@link LogRemovals.truncate} */
  truncate(log: PartitionLog, offset: number): Promise<void> {
    return this.#removals.truncate(log, offset)
  }

  /** {@link LogRemovals.deleteBefore} */
  deleteBefore(log: PartitionLog, offset: number): Promise<void> {
    return this.#removals.deleteBefore(log, offset)
  }

  /** {@link LogRemovals.evictBefore} */
  evictBefore(log: PartitionLog, offset: number): Promise<void> {
    return this.#removals.evictBefore(log, offset)
  }

  /** {@link LogRemovals.resume} */
  resume(log: PartitionLog, tieredEnd: TieredEnd): Promise<void> {
    return this.#removals.resume(log, tieredEnd)
  }

  /** Does the work that only time brings about. To be called every few seconds. Resolves when it is done. */
  async runDueWork(): Promise<void> {
    if (this.#status.isClosed || this.#status.hasFailed) return
    const now = this.#parts.clock.epoch()
    this.#shared.producerTable.expire(now)
    await this.#renewals.runDueWork().catch(this.#status.fail)
    if (Math.abs(now - this.#lookedAt) < CHECKPOINT_MS || this.#status.isClosed) return
    this.#lookedAt = now
    if (this.#checkpointer.hasChanges) await this.#checkpointer.save()
  }

  /** Resolves when few enough bytes wait to be flushed: producers may be faster than the disk. Null: no need to wait. */
  capacity(): Promise<void> | null {
    return this.#flusher.capacity()
  }

  /** Flushes everything, so that the next start has nothing to read but the checkpoint. Nobody may write any more. */
  async close(): Promise<void> {
    this.#status.close()
    this.#patience.end()
    await this.rewrites.interrupt()
    await this.#bypass.end()
    await this.#journal.close()
    await this.#flusher.flushAll()
    if (!this.#status.hasFailed) await this.#checkpointer.save(this.#journal.next.sequence)
    await this.#files.close()
  }

  #written(entries: readonly JournalEntry[], part: number): void {
    const written = new Set<PartitionLog>()
    for (const entry of entries) {
      if (entry.kind === 'batch' || entry.kind === 'placed') written.add(this.#recordsWritten(entry, part))
      else if (entry.kind !== 'create' && entry.kind !== 'epoch' && entry.kind !== 'delete')
        this.#removals.written(entry)
    }

    this.#renewals.wroteTo(part)
    this.#flusher.wrote(written, part)
    for (const log of written) log.onDurable()
    // A deleted log is still told of its earlier writes.
    for (const entry of entries) if (entry.kind === 'delete') this.#removals.written(entry)
  }

  #recordsWritten(entry: BatchEntry | PlacedEntry, part: number): PartitionLog {
    const log = this.#logs.get(entry.log)!
    log.written(entry.end, part)
    if (entry.kind === 'batch') this.#renewals.wrote(log, entry.offset)
    this.measures.bytes += entry.kind === 'batch' ? entry.batch.length : placedBytes(entry.placed)
    pool.release(payloadOf(entry))
    return log
  }
}
