import { covers } from '../../../shared/protocol/kafka/copied-batches.ts'
import { baseOffsetOf, lastOffsetOf, recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { BackupStore } from './backup-store.ts'
import { countBatch, emptyFile } from './log-file.ts'
import { type CompactedFiles, type LogFile, type Placed, startOf } from './manifest.ts'
import { logName } from './partition-folders.ts'

/** A file is held in memory until it is full. */
const FILE_BYTES_MAX = 64 * 2 ** 20

export type CompactedLimits = { readonly now: () => number; readonly fileBytes?: number | undefined }

/**
 * Writes the next generation of a partition's compacted files. They have new names, and count only when a manifest lists them.
 * So a run that is killed leaves all of one generation, and never a deleted key without its tombstone.
 */
export class CompactedWriter {
  readonly #store: BackupStore
  readonly #placed: Placed
  readonly #limits: CompactedLimits
  readonly #generation: number
  readonly #files: LogFile[] = []
  #batches: Buffer[] = []
  #bytes = 0
  #end: number
  #firstRecord: number | null = null

  constructor(store: BackupStore, placed: Placed, limits: CompactedLimits) {
    this.#store = store
    this.#placed = placed
    this.#limits = limits
    this.#generation = (placed.saved.compacted?.files[0]?.generation ?? 0) + 1
    this.#end = startOf(placed.saved)
  }

  /** The offsets between two batches with records get one batch without any. */
  async add(batch: Buffer): Promise<void> {
    if (recordCountOf(batch) === 0) return
    this.#firstRecord ??= baseOffsetOf(batch)
    // A part would keep all that was read with it in memory.
    this.#batches.push(...covers(this.#end, baseOffsetOf(batch)), Buffer.from(batch))
    this.#bytes += batch.length
    this.#end = lastOffsetOf(batch) + 1
    if (this.#bytes >= Math.min(this.#limits.fileBytes ?? FILE_BYTES_MAX, FILE_BYTES_MAX)) await this.#flush()
  }

  /** `end`: the offset with which the files that are not compacted begin. */
  async finish(end: number): Promise<Pick<CompactedFiles, 'files' | 'firstRecord'>> {
    this.#batches.push(...covers(this.#end, end))
    await this.#flush()
    return { files: this.#files, firstRecord: this.#firstRecord }
  }

  async #flush(): Promise<void> {
    const batches = this.#batches
    if (batches.length === 0) return
    const file = { ...emptyFile(baseOffsetOf(batches[0]!), this.#limits.now()), generation: this.#generation }
    for (const batch of batches) countBatch(file, batch)
    await this.#store.replaceFile(logName(this.#placed, file), Buffer.concat(batches))
    this.#files.push(file)
    this.#batches = []
    this.#bytes = 0
  }
}
