import { basename, join } from 'node:path'
import type { SavedLog } from './checkpoint/checkpoint.ts'
import type { TruncateEntry } from './journal/journal-entry.ts'
import { PartitionLog, type SharedLogParts } from './partition-log.ts'
import { removeLogFolder } from './segments/log-folder.ts'

/** The end of the name of a log's folder. Other entries among the logs are somebody else's, and stay. */
const LOG_FOLDER = /-\d+\.\d+$/

/** The logs of one disk, by their numbers in the journal. A number is never given twice. */
export class LogTable {
  readonly #folder: string
  readonly #shared: SharedLogParts
  readonly #logs = new Map<number, PartitionLog>()
  #nextNumber: number

  /** `folder` has a folder for each log. */
  constructor(folder: string, shared: SharedLogParts, nextNumber: number) {
    this.#folder = folder
    this.#shared = shared
    this.#nextNumber = nextNumber
  }

  get all(): Iterable<PartitionLog> {
    return this.#logs.values()
  }

  get count(): number {
    return this.#logs.size
  }

  get nextNumber(): number {
    return this.#nextNumber
  }

  takeNumber(): number {
    return this.#nextNumber++
  }

  /** Notes a number that an earlier process has given. */
  noteTaken(number: number): void {
    this.#nextNumber = Math.max(this.#nextNumber, number + 1)
  }

  get(number: number): PartitionLog | undefined {
    return this.#logs.get(number)
  }

  /** False: the log is deleted. */
  has(log: PartitionLog): boolean {
    return this.#logs.get(log.number) === log
  }

  add(state: SavedLog): PartitionLog {
    const { log: number, created = number, topicId, partition } = state
    const log = new PartitionLog(
      state,
      this.#shared,
      join(this.#folder, `${topicId}-${partition}.${created}`),
    )
    this.#logs.set(number, log)
    return log
  }

  remove(number: number): void {
    this.#logs.delete(number)
  }

  /** Truncates a log that is here, and files it under its new number. Returns how many of the removed bytes were in no segment. */
  truncate(log: PartitionLog, { previousLog, log: number, endOffset }: TruncateEntry): number {
    this.#logs.delete(previousLog)
    const bytes = log.truncator.truncate(endOffset, number)
    this.#logs.set(number, log)
    return bytes
  }

  /** Removes the folders of logs that were deleted just before a crash. */
  async removeUnknownFolders(): Promise<void> {
    const { disk, files } = this.#shared
    const known = new Set(Array.from(this.all, log => basename(log.segments.folder)))
    for (const name of await disk.list(this.#folder))
      if (!known.has(name) && LOG_FOLDER.test(name))
        await removeLogFolder({ disk, files, folder: join(this.#folder, name) })
  }
}
