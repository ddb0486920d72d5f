import { join } from 'node:path'
import { assert } from '../base/assert.ts'
import type { CompactionRules } from './compaction/compaction.ts'
import type { Gap } from './gaps.ts'
import { type Checkpoint, DamagedCheckpoint, readCheckpoint, writeCheckpoint } from './journal/checkpoint.ts'
import { Journal, type JournalStart } from './journal/journal.ts'
import type { JournalEntry } from './journal/journal-frame.ts'
import { partName, sequenceOf } from './journal/journal-part.ts'
import { type FoundJournal, readJournal } from './journal/journal-recovery.ts'
import { JournalReplay } from './journal/journal-replay.ts'
import { emptyLog, type LogState } from './log-state.ts'
import { RecordsMeasures } from './measures.ts'
import type { RepairKind } from './partition-log.ts'
import { PartitionLog } from './partition-log.ts'
import { isPassing, Patience } from './patience.ts'
import { EXPIRY_MS } from './producers.ts'
import type { RecordsOptions, RecordsParts } from './records-parts.ts'
import { OpenFiles } from './segments/open-files.ts'
import { DamagedRecords } from './segments/segment-file.ts'
import { removeLogFolder } from './segments/segments.ts'
import { PIECE_BYTES, Settler } from './segments/settler.ts'

const MIB = 1024 * 1024
/** The end of a {@link folderName}. Other entries among the logs are somebody else's, and stay. */
const LOG_FOLDER = /-\d+\.\d+$/
const OPEN_FILES_MAX = 300
/** Maximum number of producers that all logs remember together. */
const PRODUCERS_MAX = 500_000
/** Largest part of the journal: after a crash it is read in one piece, and Node reads no file of 2 GiB. */
const PART_BYTES_MAX = 1024 * MIB

/**
 * Entry point of this room: the partition logs of one disk. New batches go to the journal first, synced together with those of all other logs, and later
 * to a segment of their own log.
 *
 * ```
 *  checkpoint, checkpoint.copy           the state of every log                           (checkpoint.ts)
 *  journal/0000000007.journal            batches of all logs that are in no segment yet   (journal-part.ts, journal-frame.ts)
 *  logs/<topic id>-3.12/00...0.log       batches of partition 3; 12 is the log's number   (segments.ts)
 *  logs/<topic id>-3.12/00...0.4.log     the same, rewritten by compaction                (compaction.ts)
 * ```
 */
export class Records {
  readonly measures = new RecordsMeasures()
  readonly #options: RecordsOptions
  readonly #parts: RecordsParts
  readonly #journalFolder: string
  readonly #logsFolder: string
  readonly #files: OpenFiles
  readonly #logs = new Map<number, PartitionLog>()
  readonly #patience: Patience
  readonly #settler: Settler
  readonly #journal: Journal
  /** Callbacks of logs that are being deleted: called when the deletion is durable. */
  readonly #deletions = new Map<number, () => void>()
  /** Logs that are being cut. Until such a log has its new number, the journal can take no entry about it. */
  readonly #cutting = new Map<PartitionLog, Promise<void>>()
  /** Callbacks of logs that are being cut, by the numbers that they get. */
  readonly #cuts = new Map<number, () => void>()
  /** Callbacks of logs whose starts are moving, in the order of the journal. */
  readonly #starts: (() => void)[] = []
  /** The log that is being compacted; one at a time. */
  #compacting: { readonly log: PartitionLog; readonly done: Promise<unknown> } | null = null
  #nextLog: number
  #checkpointBytes = 0
  #hasFailed = false
  #isClosed = false

  /** Opens the logs of a disk, and recovers what a crash has left. Throws {@link DamagedCheckpoint} and what the disk throws. */
  static async open(options: RecordsOptions, parts: RecordsParts): Promise<Records> {
    const { disk, events, salt } = parts
    const journal = join(options.folder, 'journal')
    for (const folder of [journal, join(options.folder, 'logs')]) await disk.makeFolder(folder)
    const checkpoint = await readCheckpoint(disk, options.folder)
    const start = checkpoint?.journal ?? { sequence: 1, frame: 1, salt }
    const found = await readJournal(disk, journal, start, checkpoint?.oldestPart)
    if (checkpoint === null && found.paths.length > 0) throw new DamagedCheckpoint(options.folder, 'missing')
    for (const text of found.damage) events.damaged(text)

    const records = new Records(options, parts, checkpoint, found.next)
    await records.#recover(checkpoint, found)
    return records
  }

  private constructor(
    options: RecordsOptions,
    parts: RecordsParts,
    checkpoint: Checkpoint | null,
    start: JournalStart,
  ) {
    const { segmentBytes = 1024 * MIB, partBytesMin = 16 * MIB, unsettledBytesMax = 64 * MIB } = options
    this.#options = options
    this.#parts = parts
    this.#journalFolder = join(options.folder, 'journal')
    this.#logsFolder = join(options.folder, 'logs')
    this.#files = new OpenFiles(parts.disk, options.openFilesMax ?? OPEN_FILES_MAX)
    this.#nextLog = checkpoint?.nextLog ?? 1

    const { clock, events } = parts
    this.#patience = new Patience({ clock, waits: error => events.waits(error) })
    const journalParts = {
      ...parts,
      patience: this.#patience,
      measures: this.measures,
      folder: this.#journalFolder,
      roundBytesMax: options.roundBytesMax,
      // Each part costs a checkpoint. So parts are larger if there are very many logs.
      partBytes: () => Math.min(Math.max(partBytesMin, 16 * this.#checkpointBytes), PART_BYTES_MAX),
      written: (entries: readonly JournalEntry[], part: number) => this.#written(entries, part),
      failed: (error: unknown) => this.#fail(error),
    }
    this.#journal = new Journal(journalParts, start)

    this.#settler = new Settler({
      segmentBytes,
      unsettledBytesMax,
      pieceBytes: options.pieceBytes ?? PIECE_BYTES,
      patience: this.#patience,
      settledBefore: part => this.#dropBefore(part),
      failed: error => this.#fail(error),
    })

    for (const state of checkpoint?.logs ?? []) this.#add(state)
  }

  get logs(): Iterable<PartitionLog> {
    return this.#logs.values()
  }

  get logCount(): number {
    return this.#logs.size
  }

  /** Bytes of all logs. */
  get bytes(): number {
    let sum = 0
    for (const log of this.#logs.values()) sum += log.bytes
    return sum
  }

  /** Bytes that were admitted and are in no segment yet. */
  get unsettledBytes(): number {
    return this.#settler.bytes
  }

  /** The number of the journal's next frame. It never decreases on one disk, unless the disk loses synced data. */
  get nextFrame(): number {
    return this.#journal.next.frame
  }

  /** {@link Journal.writing}. */
  get writing(): number | null {
    return this.#journal.writing
  }

  /** Files of segments that are open now. */
  get openFiles(): number {
    return this.#files.count
  }

  /** Creates an empty log. */
  create(topicId: string, partition: number): PartitionLog {
    const number = this.#nextLog++
    const log = this.#add(emptyLog(number, topicId, partition))
    const entry = { log: number, offset: 0, epoch: partition, bytes: Buffer.from(topicId) }
    this.#journal.add({ kind: 'create', ...entry })
    return log
  }

  /** Deletes a log. Resolves when its files are gone. Nobody may write to it any more. Earlier writes are still reported when they are durable. */
  async delete(log: PartitionLog): Promise<void> {
    await this.#cutting.get(log)
    // Another repair of the log may begin when one has ended.
    while (this.#compacting?.log === log) await this.#stopCompacting(log)
    const { number } = log
    await new Promise<void>(resolve => {
      this.#deletions.set(number, resolve)
      this.#journal.add({ kind: 'delete', log: number, offset: 0, epoch: 0, bytes: Buffer.alloc(0) })
    })
    await this.#settler.forget(log)
    await log.segments.delete()
  }

  /**
   * Cuts off the batch with this offset, and all later ones. Durable when it resolves. Nobody may write to the log meanwhile. The log gets
   * another number, so that older entries in the journal do not apply to it any more.
   */
  async cut(log: PartitionLog, offset: number): Promise<void> {
    const cutting = this.#cut(log, offset).finally(() => this.#cutting.delete(log))
    this.#cutting.set(log, cutting)
    await cutting
  }

  async #cut(log: PartitionLog, inside: number): Promise<void> {
    await this.#settler.settle(log)
    // A rewrite could join batches across the cut.
    log.segments.giveUp()
    const offset = await log.batchBefore(inside)

    const number = this.#nextLog++
    await new Promise<void>(resolve => {
      this.#cuts.set(number, resolve)
      this.#journal.add({ kind: 'cut', log: number, offset, epoch: log.number, bytes: Buffer.alloc(0) })
    })
    await log.segments.removeUnknown().catch(error => this.#fail(error))
  }

  /**
   * Deletes the records before this offset. Resolves when that is durable, and their files are gone. If the offset is after the end of the log, the
   * log must be empty, and nobody may write to it meanwhile.
   */
  async deleteBefore(log: PartitionLog, offset: number): Promise<void> {
    await this.#cutting.get(log)
    if (offset <= log.start) return
    const paths = log.startAt(offset)
    await new Promise<void>(resolve => {
      this.#starts.push(resolve)
      this.#journal.add({ kind: 'start', log: log.number, offset, epoch: 0, bytes: Buffer.alloc(0) })
    })
    await log.segments.removeFiles(paths).catch(error => this.#fail(error))
  }

  /** {@link PartitionLog.compact}. Damaged segments stay as they are: the next reader notices the damage. */
  async compact(log: PartitionLog, rules: CompactionRules): Promise<void> {
    await this.#writeAnew(log, () => log.compact(rules))
  }

  /** {@link PartitionLog.checkTransactions}. The result is in the next checkpoint. */
  async checkTransactions(log: PartitionLog): Promise<void> {
    await this.#writeAnew(log, () => log.checkTransactions())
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
    const isClosed = (): boolean => offset <= (log.ranges.at(-1)?.to ?? 0)
    if (isClosed()) return true

    if (offset <= log.settled) log.segments.close()
    else this.#settler.settleSoon(log)
    return isClosed()
  }

  /** {@link PartitionLog.repair}. Resolves with false, too, if the batches end with an error, or if another rewrite is under way. */
  repair(
    log: PartitionLog,
    range: Gap,
    batches: AsyncIterable<Buffer>,
    kind: RepairKind = {},
  ): Promise<boolean> {
    return this.#writeAnew(log, () => log.repair(range, batches, kind))
  }

  /** Runs work that replaces segments of the log. Resolves with whether any were replaced. */
  async #writeAnew(log: PartitionLog, work: () => Promise<boolean>): Promise<boolean> {
    const isGoing = this.#deletions.has(log.number) || this.#logs.get(log.number) !== log
    if (this.#isClosed || this.#compacting !== null || this.#cutting.has(log) || isGoing) return false

    const done = work().catch((error: unknown) => {
      // Nothing has changed: what could not be written is tried again later.
      if (!(error instanceof DamagedRecords) && !isPassing(error)) this.#fail(error)
      return false
    })
    this.#compacting = { log, done }
    const hasChanged = await done
    this.#compacting = null

    // The old files are deleted when a checkpoint names the new ones.
    if (hasChanged && !this.#isClosed) this.#settler.checkpointSoon()
    return hasChanged
  }

  async #stopCompacting(log = this.#compacting?.log): Promise<void> {
    if (log === undefined || this.#compacting?.log !== log) return
    log.segments.giveUp()
    await this.#compacting.done
  }

  /** Resolves when few enough bytes wait to be settled: producers may be faster than the disk. Null: no need to wait. */
  capacity(): Promise<void> | null {
    return this.#settler.capacity()
  }

  /** Settles everything, so that the next start has nothing to read but the checkpoint. Nobody may write any more. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#patience.end()
    await this.#stopCompacting()
    await this.#journal.close()
    await this.#settler.settleAll()
    if (!this.#hasFailed)
      await this.#dropBefore(this.#journal.next.sequence).catch(error => this.#fail(error))
    await this.#files.close()
  }

  #add(state: LogState): PartitionLog {
    const { disk, clock } = this.#parts
    const folder = join(this.#logsFolder, folderName(state))
    const log = new PartitionLog(state, {
      disk,
      files: this.#files,
      folder,
      journal: entry => {
        assert(!this.#isClosed, 'nothing is written to records that are closed')
        this.#settler.admitted(entry.bytes.length)
        this.#journal.add(entry)
      },
      now: () => clock.epoch(),
    })

    this.#logs.set(log.number, log)
    return log
  }

  #written(entries: readonly JournalEntry[], part: number): void {
    const written = new Set<PartitionLog>()
    const deleted: number[] = []

    for (const { kind, log: number, offset, epoch, bytes } of entries) {
      if (kind === 'delete') deleted.push(number)
      if (kind === 'start') {
        const log = this.#logs.get(number)
        if (log !== undefined) log.durableStart = offset
        this.#starts.shift()!()
      }
      if (kind === 'cut') {
        this.#renumber(epoch, number, offset)
        this.#cuts.get(number)!()
        this.#cuts.delete(number)
      }

      if (kind !== 'batch') continue
      const log = this.#logs.get(number)!
      log.written(offset, part)
      this.measures.bytes += bytes.length
      written.add(log)
    }

    this.#settler.wrote(written, part)
    for (const log of written) log.onDurable()
    for (const number of deleted) this.#deleted(number)
  }

  /** Cuts a log, and gives it its new number. Returns the log; undefined: none has the number `before`. */
  #renumber(before: number, number: number, offset: number): PartitionLog | undefined {
    const log = this.#logs.get(before)
    if (log === undefined) return undefined
    this.#logs.delete(before)
    this.#settler.admitted(-log.cut(offset, number))
    this.#logs.set(number, log)
    return log
  }

  #deleted(number: number): void {
    this.#logs.delete(number)
    this.#deletions.get(number)!()
    this.#deletions.delete(number)
  }

  #fail(error: unknown): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    // A stop does not wait for space. The journal keeps what could not be settled.
    if (!this.#isClosed || !isPassing(error)) this.#parts.events.failed(error)
  }

  /** Writes a checkpoint, and deletes the parts of the journal before this one: everything that they hold is in segments. */
  async #dropBefore(part: number): Promise<void> {
    const { disk } = this.#parts
    const sequences = (await disk.list(this.#journalFolder)).flatMap(name => sequenceOf(name) ?? [])

    // A part that is just being begun may not be durable yet.
    await this.#checkpoint(sequences.find(one => one >= part && one < this.#journal.next.sequence))

    // Each part is deleted durably before the next one, so that a crash leaves no gap between them.
    for (const sequence of sequences.filter(one => one < part)) {
      await disk.remove(join(this.#journalFolder, partName(sequence)))
      await disk.syncFolder(this.#journalFolder)
    }
  }

  /** Writes a checkpoint, and deletes the files of segments that were replaced. See {@link Checkpoint.oldestPart}. */
  async #checkpoint(oldestPart: number | undefined): Promise<void> {
    const { disk, clock } = this.#parts
    this.#forgetProducers()
    const pause = (): Promise<void> => new Promise(resolve => clock.afterPending(resolve))
    const replaced = Array.from(this.#logs.values(), ({ segments }) => ({
      segments,
      paths: segments.replaced,
    }))

    this.#checkpointBytes = await writeCheckpoint(
      { disk, folder: this.#options.folder, pause },
      {
        format: 1,
        journal: this.#journal.next,
        ...(oldestPart === undefined ? {} : { oldestPart }),
        nextLog: this.#nextLog,
        logs: Array.from(this.#logs.values(), log => log.state),
      },
    )

    for (const { segments, paths } of replaced) if (paths.length > 0) await segments.removeReplaced(paths)
  }

  /** Forgets producers that have written nothing for a day. If there are still too many, it forgets more, the ones that wrote longest ago first. */
  #forgetProducers(): void {
    const now = this.#parts.clock.epoch()
    const all = Array.from(this.#logs.values(), ({ producers }) => producers)
    for (let idleMs = EXPIRY_MS; idleMs > 1; idleMs /= 2) {
      for (const producers of all) producers.expire(now, idleMs)
      if (all.reduce((sum, { count }) => sum + count, 0) <= PRODUCERS_MAX) return
    }
  }

  // After a start.

  /**
   * Replays the journal. Its batches are settled in the background. If the journal is damaged or its last frame is unfinished, they are settled
   * before this resolves.
   */
  async #recover(checkpoint: Checkpoint | null, found: FoundJournal): Promise<void> {
    const replay = new JournalReplay(checkpoint, {
      logs: this.#logs,
      add: state => this.#add(state),
      cut: (before, number, offset) => this.#renumber(before, number, offset),
      admitted: bytes => this.#settler.admitted(bytes),
      damaged: text => this.#parts.events.damaged(text),
    })
    replay.run(found)
    this.#nextLog = replay.nextLog
    this.#tellLost(replay.lost)

    for (const log of this.#logs.values()) log.forgetLost()
    await this.#removeLeftovers(replay.inJournal)

    const { paths, damage, isUnfinished, next } = found
    if (paths.length === 0 && damage.length === 0 && checkpoint !== null) return
    this.#settler.wrote(replay.inJournal, 1)
    // A new part begins, so everything in older ones must be settled.
    if (paths.length > 0 && damage.length === 0 && !isUnfinished)
      return this.#settler.wrote([], next.sequence)
    await this.#settler.settleAll()
    // The journal stays: it is the only place that has these records.
    if (this.#hasFailed) throw new Error('what the journal has could not be written to segments')
    await this.#patience.run(() => this.#dropBefore(this.#journal.next.sequence))
  }

  /** Reports the logs that may have lost something; null: any log may have. */
  #tellLost(lost: readonly PartitionLog[] | null): void {
    // Their files may have lost data as well: nothing more is written to these.
    for (const { segments, settled } of lost ?? this.#logs.values()) segments.cut(settled)
    if (lost?.length === 0) return
    this.#parts.events.lost(lost?.map(({ topicId, partition }) => ({ topicId, partition })) ?? null)
  }

  /** Removes files that a crash has left behind: segments that no checkpoint knew yet, and logs that were deleted. */
  async #removeLeftovers(inJournal: Iterable<PartitionLog>): Promise<void> {
    const { disk } = this.#parts
    const compacted = [...this.#logs.values()].filter(({ compactedEnd }) => compactedEnd > 0)
    for (const log of new Set([...inJournal, ...compacted])) await log.segments.removeUnknown()
    const known = new Set(Array.from(this.#logs.values(), log => folderName(log.state)))
    for (const name of await disk.list(this.#logsFolder))
      if (!known.has(name) && LOG_FOLDER.test(name))
        await removeLogFolder({ disk, files: this.#files, folder: join(this.#logsFolder, name) })
  }
}

function folderName({
  log,
  created = log,
  topicId,
  partition,
}: Pick<LogState, 'log' | 'created' | 'topicId' | 'partition'>): string {
  return `${topicId}-${partition}.${created}`
}
