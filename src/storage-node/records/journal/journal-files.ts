import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import { isFull } from '../../../shared/io/descriptors.ts'
import type { JournalStart } from './journal.ts'
import { encodeHeader, JournalFileWriter, journalFileName, PART_FORMAT } from './journal-file.ts'

const ZEROS = Buffer.alloc(1024 * 1024)
/** Files that wait for use. One is enough unless a checkpoint is late. */
const SPARES_MAX = 2
/** Names of spare files, which are not in the journal. Older releases had one, without a number. */
const SPARE = /^prepared(\.\d+)?$/

/** `isClean`: it has never held records. */
type Spare = { readonly path: string; readonly bytes: number; readonly isClean: boolean }

/**
 * The files of the journal. It fills new ones with zeros, and keeps old ones as spares to be written over.
 */
export class JournalFiles {
  readonly #disk: AsyncDisk
  readonly #folder: string
  #spares: Spare[] = []
  #preparing: Promise<void> | null = null
  /** Sizes of the journal files that may be used again, by their sequences. */
  readonly #reusable = new Map<number, number>()
  #named = 0

  constructor(disk: AsyncDisk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** Removes the spare files of the process before this one. */
  async removeLeftovers(): Promise<void> {
    for (const name of await this.#disk.list(this.#folder))
      if (SPARE.test(name)) await this.#disk.remove(join(this.#folder, name))
  }

  /** Resolves when a file of at least this size is ready. `isClean`: one that has never held records. */
  async prepare(bytes: number, isClean = false): Promise<void> {
    const isReady = (): boolean => this.#spares.some(one => one.bytes >= bytes && (one.isClean || !isClean))
    while (!isReady() && this.#preparing !== null) await this.#preparing.catch(() => {})
    if (isReady()) return
    this.#preparing = this.#fill(bytes).finally(() => {
      this.#preparing = null
    })
    await this.#preparing
  }

  /** Resolves when no file is being filled. */
  async idle(): Promise<void> {
    while (this.#preparing !== null) await this.#preparing.catch(() => {})
  }

  async #fill(bytes: number): Promise<void> {
    const path = this.#newPath()
    const file = await this.#disk.open(path, 'create')
    try {
      for (let position = 0; position < bytes; position += ZEROS.length)
        await file.write(ZEROS.subarray(0, Math.min(ZEROS.length, bytes - position)), position)
      await file.sync()
    } catch (error) {
      await this.#disk.remove(path)
      throw error
    } finally {
      await file.close()
    }
    await this.#keep({ path, bytes, isClean: true })
  }

  #newPath(): string {
    return join(this.#folder, `prepared.${++this.#named}`)
  }

  /** Keeps the largest files, and among those the newest. */
  async #keep(spare: Spare): Promise<void> {
    const others = this.#spares.toSorted((a, b) => b.bytes - a.bytes)
    this.#spares = [spare, ...others.splice(0, SPARES_MAX - 1)]
    for (const { path } of others) await this.#disk.remove(path)
  }

  /**
   * Takes a file into use: one of `bytesMin` that is ready, or else a new one of `bytes`. It gets its header before
   * its name, and both before any frame.
   */
  async begin(start: JournalStart, bytesMin: number, bytes: number): Promise<JournalFileWriter> {
    const spare = await this.#take(bytesMin, bytes)
    const { sequence, frame: firstFrame } = start
    const header = encodeHeader({ format: PART_FORMAT, sequence, firstFrame })
    const file = await this.#disk.open(spare.path, 'existing').catch(async error => {
      await this.#keep(spare)
      throw error
    })
    try {
      await file.writeDurably(header, 0)
      await this.#disk.rename(spare.path, join(this.#folder, journalFileName(sequence)))
      await this.#disk.syncFolder(this.#folder)
    } catch (error) {
      await file.close()
      await this.#disk.remove(spare.path)
      throw error
    }
    this.#reusable.set(sequence, spare.bytes)
    return new JournalFileWriter(file, spare.bytes, header, start)
  }

  async #take(bytesMin: number, bytes: number): Promise<Spare> {
    for (;;) {
      const [largest] = this.#spares.toSorted((a, b) => b.bytes - a.bytes)
      if (largest !== undefined && largest.bytes >= bytesMin) {
        this.#spares = this.#spares.filter(one => one !== largest)
        return largest
      }
      // On a disk that is nearly full, a small file may still fit.
      await this.prepare(bytes).catch(error =>
        isFull(error) ? this.prepare(bytesMin) : Promise.reject(error),
      )
    }
  }

  /**
   * Takes a file out of the journal, durably. It is kept as a spare if it has about the size that is needed
   * now.
   */
  async drop(sequence: number, bytesWanted: number): Promise<void> {
    const path = join(this.#folder, journalFileName(sequence))
    const bytes = this.#reusable.get(sequence)
    const spare =
      bytes !== undefined && 2 * bytes > bytesWanted ? { path: this.#newPath(), bytes, isClean: false } : null
    if (spare === null) await this.#disk.remove(path)
    else await this.#disk.rename(path, spare.path)
    await this.#disk.syncFolder(this.#folder)
    // It may have been retired meanwhile.
    if (this.#reusable.delete(sequence) && spare !== null) await this.#keep(spare)
    else if (spare !== null) await this.#disk.remove(spare.path)
  }

  /** Lets no file that has held records be used again: each is deleted as soon as it leaves the journal. */
  async retire(): Promise<void> {
    this.#reusable.clear()
    const used = this.#spares.filter(({ isClean }) => !isClean)
    this.#spares = this.#spares.filter(({ isClean }) => isClean)
    for (const { path } of used) await this.#disk.remove(path)
  }
}
