import type { Checkpoint } from '../checkpoint/checkpoint.ts'
import type { LogState } from '../log-state.ts'
import { emptyLog } from '../log-state.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { JournalEntry, LogEnd } from './journal-frame.ts'
import type { FoundJournal } from './journal-recovery.ts'
import { decodePlaced } from './placed-batches.ts'

export type JournalReplayParts = {
  /** All logs, by their numbers. At first these are the logs of the checkpoint. */
  readonly logs: Map<number, PartitionLog>
  /** Adds a log to `logs`. */
  readonly add: (state: LogState) => PartitionLog
  /** {@link PartitionLog.cut}, after {@link PartitionLog.prepareCut}. Undefined: no log has the number `before`. */
  readonly cut: (before: number, number: number, offset: number) => PartitionLog | undefined
  /** Called with the number of additional bytes to settle; negative: fewer. */
  readonly admitted: (bytes: number) => void
  readonly damaged: (text: string) => void
}

/** Brings the logs of a checkpoint up to date after a start, with the entries of the journal. */
export class JournalReplay {
  readonly #parts: JournalReplayParts
  /** Number of the first log that is newer than the checkpoint. Lower numbers that the checkpoint does not know belong to deleted logs. */
  readonly #firstNew: number
  /** Number of a frame: the ones before it were written before the checkpoint. */
  readonly #firstFrame: number
  /** Numbers that no log has any more. */
  readonly #gone = new Set<number>()
  readonly #hurt = new Set<PartitionLog>()
  #isUntold = false
  #nextLog: number
  /** Logs with entries in the journal. */
  readonly inJournal = new Set<PartitionLog>()

  constructor(checkpoint: Checkpoint | null, parts: JournalReplayParts) {
    this.#parts = parts
    this.#firstNew = checkpoint?.nextLog ?? 1
    this.#nextLog = this.#firstNew
    this.#firstFrame = checkpoint?.journal.frame ?? 0
  }

  /** The number of the next log. */
  get nextLog(): number {
    return this.#nextLog
  }

  /** Logs that may lack records that were durable; null: any log may. */
  get lost(): readonly PartitionLog[] | null {
    return this.#isUntold ? null : [...this.#hurt].filter(log => this.#parts.logs.get(log.number) === log)
  }

  async run({ frames, isUntold }: FoundJournal): Promise<void> {
    this.#isUntold = isUntold
    for (const { number, missing, entries, ends, lost } of frames) {
      if (missing > 0) for (const end of ends) this.#noteLost(end, number <= this.#firstFrame)
      for (const [i, entry] of entries.entries()) {
        const end = lost[i] ?? null
        if (end === null && entry.kind === 'cut')
          await this.#parts.logs.get(entry.epoch)?.prepareCut(entry.offset)
        if (end === null) this.#take(entry)
        else this.#noteLost(end, number < this.#firstFrame)
      }
    }
  }

  /**
   * Notes that a damaged frame held something of this log. `isOld`: the checkpoint is newer than the frame, and lacks only records that were in no
   * segment yet.
   */
  #noteLost({ log: number, end }: LogEnd, isOld: boolean): void {
    const log = this.#parts.logs.get(number)
    const hasGap = log?.recoverEnd(end) === true
    if (log !== undefined && (hasGap || !isOld)) this.#hurt.add(log)
    // The entry that created the log may have been in the same frame.
    if (log === undefined && !isOld && !this.#gone.has(number)) this.#isUntold = true
  }

  #take({ kind, log: number, offset, epoch, bytes }: JournalEntry): void {
    const { logs, add, admitted } = this.#parts
    if (kind === 'create' && number >= this.#firstNew) {
      add(emptyLog(number, bytes.toString(), epoch))
      this.#nextLog = Math.max(this.#nextLog, number + 1)
    }
    if (kind === 'cut') return this.#cut(epoch, number, offset)

    const log = logs.get(number)
    if (log === undefined) return this.#noteUnknown(number)
    if (kind === 'epoch') log.recoverEpoch({ epoch, start: offset })
    if (kind === 'start') {
      log.startAt(offset)
      log.durableStart = log.start
      this.inJournal.add(log)
    }
    if (kind === 'delete') {
      logs.delete(number)
      log.producers.clear()
      this.#gone.add(number)
      this.inJournal.delete(log)
      admitted(-log.discardTail())
    }

    if (kind !== 'batch' && kind !== 'placed') return
    admitted(kind === 'batch' ? log.recover(bytes) : -log.recoverPlaced(decodePlaced(bytes)))
    this.inJournal.add(log)
  }

  /** Cuts a log. If the checkpoint is newer than the cut, the log has its new number already. */
  #cut(before: number, number: number, offset: number): void {
    this.#nextLog = Math.max(this.#nextLog, number + 1)
    this.#gone.add(before)
    const log = this.#parts.cut(before, number, offset)
    if (log !== undefined) this.inJournal.add(log)
  }

  /** Notes a log that was not deleted, but whose partition is not known: the entry that created it is damaged. */
  #noteUnknown(number: number): void {
    if (number < this.#firstNew || this.#gone.has(number)) return
    this.#gone.add(number)
    this.#isUntold = true
    this.#parts.damaged(`the records of log ${number} are lost: what said whose they are is damaged`)
  }
}
