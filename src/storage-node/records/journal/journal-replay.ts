import type { Checkpoint } from '../checkpoint/checkpoint.ts'
import { emptyLog } from '../log-state.ts'
import type { LogTable } from '../log-table.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { LogOwner } from '../records-parts.ts'
import { decodeTieredEnd } from '../tiered-end.ts'
import type { JournalEntry, TruncateEntry } from './journal-entry.ts'
import type { LogEnd } from './journal-frame.ts'
import type { FoundJournal } from './journal-recovery.ts'
import { decodePlaced } from './placed-batches.ts'

export type JournalReplayParts = {
  /** At first these are the logs of the checkpoint. */
  readonly logs: LogTable
  /** Called with the number of additional bytes to flush; negative: fewer. */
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
  /** Logs with entries in the journal. */
  readonly inJournal = new Set<PartitionLog>()

  constructor(checkpoint: Checkpoint | null, parts: JournalReplayParts) {
    this.#parts = parts
    this.#firstNew = checkpoint?.nextLog ?? 1
    this.#firstFrame = checkpoint?.journal.frame ?? 0
  }

  /** Logs that may lack records that were durable; null: any log may. */
  get lost(): readonly PartitionLog[] | null {
    return this.#isUntold ? null : [...this.#hurt].filter(log => this.#parts.logs.has(log))
  }

  async run({ frames, isUntold }: FoundJournal): Promise<void> {
    this.#isUntold = isUntold
    for (const { number, missing, entries, ends, lost } of frames) {
      if (missing > 0) for (const end of ends) this.#noteLost(end, number <= this.#firstFrame)
      for (const [i, entry] of entries.entries()) {
        const end = lost[i] ?? null
        if (end === null && entry.kind === 'truncate')
          await this.#parts.logs.get(entry.previousLog)?.truncator.prepare(entry.endOffset)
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
    const hasGap = log?.recovery.takeEnd(end) === true
    if (log !== undefined && (hasGap || !isOld)) this.#hurt.add(log)
    // The entry that created the log may have been in the same frame.
    if (log === undefined && !isOld && !this.#gone.has(number)) this.#isUntold = true
  }

  #take(entry: JournalEntry): void {
    const { logs, admitted } = this.#parts
    if (entry.kind === 'create') return this.#create(entry.log, entry)
    if (entry.kind === 'truncate') return this.#truncate(entry)
    const log = logs.get(entry.log)
    if (log === undefined) return this.#noteUnknown(entry.log)

    switch (entry.kind) {
      case 'epoch':
        return log.recovery.takeEpoch({ epoch: entry.leaderEpoch, start: entry.offset })
      case 'delete':
        return this.#delete(log)
      case 'start':
        log.recovery.takeStart(entry.startOffset)
        break
      case 'evict':
        log.truncator.evictBefore(entry.offset)
        break
      case 'resume':
        log.recovery.takeTieredEnd(decodeTieredEnd(entry.state))
        break
      case 'batch':
        admitted(log.recovery.takeBatch(entry.batch))
        break
      case 'placed':
        admitted(-log.recovery.takePlaced(decodePlaced(entry.placed)))
    }
    this.inJournal.add(log)
  }

  /** Creates a log, unless the checkpoint is newer than the entry. */
  #create(number: number, { topicId, partition }: LogOwner): void {
    if (number < this.#firstNew) return
    this.#parts.logs.add(emptyLog(number, topicId, partition))
    this.#parts.logs.noteTaken(number)
  }

  #delete(log: PartitionLog): void {
    this.#parts.logs.remove(log.number)
    log.producers.clear()
    this.#gone.add(log.number)
    this.inJournal.delete(log)
    this.#parts.admitted(-log.flusher.discardTail())
  }

  /** Truncates a log. If the checkpoint is newer than the entry, the log has its new number already. */
  #truncate(entry: TruncateEntry): void {
    const { logs, admitted } = this.#parts
    logs.noteTaken(entry.log)
    this.#gone.add(entry.previousLog)
    const log = logs.get(entry.previousLog)
    if (log === undefined) return
    admitted(-logs.truncate(log, entry))
    this.inJournal.add(log)
  }

  /** Notes a log that was not deleted, but whose partition is not known: the entry that created it is damaged. */
  #noteUnknown(number: number): void {
    if (number < this.#firstNew || this.#gone.has(number)) return
    this.#gone.add(number)
    this.#isUntold = true
    this.#parts.damaged(`the records of log ${number} are lost: what said whose they are is damaged`)
  }
}
