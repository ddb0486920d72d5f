import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import { blockMemory } from '../../../shared/io/async-disk.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { RecordsMeasures } from '../measures.ts'
import type { Patience } from '../patience.ts'
import { type JournalEntry, payloadOf } from './journal-entry.ts'
import type { JournalFileWriter } from './journal-file.ts'
import { fileBytesFor, sequenceOf } from './journal-file.ts'
import { JournalFiles } from './journal-files.ts'
import { encodeFrame, frameBytes } from './journal-frame.ts'
import { RecentEnds } from './recent-ends.ts'

/**
 * A group commit takes about this many bytes. Further entries wait for the next one, so that one burst does
 * not delay everybody.
 */
export const ROUND_BYTES_MAX = 4 * 1024 * 1024
const SPACE_BYTES = ROUND_BYTES_MAX + 1024 * 1024
/**
 * Each journal file costs a checkpoint. If half of one is filled in less than this time, the next one is four
 * times as large.
 */
const QUICK_MS = 15_000

export type JournalParts = {
  readonly disk: AsyncDisk
  readonly folder: string
  readonly clock: Pick<Clock, 'afterPending' | 'monotonic'>
  readonly measures: RecordsMeasures
  /**
   * A journal file has this size on a quiet node. It is larger where that fills quickly, up to what
   * `partBytesMax` returns.
   */
  readonly partBytesMin: number
  readonly partBytesMax: () => number
  /** {@link ROUND_BYTES_MAX} at most. */
  readonly roundBytesMax: number
  readonly patience: Patience
  /** Called before a group commit takes its entries. Those that it adds are included in that group commit. */
  readonly beforeRound: () => void
  /**
   * Called when entries are durable, in the journal file with this sequence. They come in the order in which
   * they were added.
   */
  readonly written: (entries: readonly JournalEntry[], part: number) => void
  /** Called when a write or a sync has failed: nothing more becomes durable, ever. */
  readonly failed: (error: unknown) => void
}

/** The place where a journal goes on. */
export type JournalStart = {
  /** The number of the next journal file. */
  readonly sequence: number
  /** The number of the next frame. */
  readonly frame: number
  /** A random number of 32 bits that is part of every checksum, so that data from clients cannot pass for a frame. */
  readonly salt: number
}

/**
 * One journal for all partition logs of a disk. It uses group commit: one synced write serves all producers
 * that wait. Entries that arrive while a group commit is written make up the next one.
 *
 * The first failure ends the journal. Nothing is tried again: after a failed sync the system may take lost
 * pages for written ones.
 */
export class Journal {
  readonly #parts: JournalParts
  #next: JournalStart
  readonly #files: JournalFiles
  #currentFile: JournalFileWriter | null = null
  #begunAt = 0
  /** The size for the next journal file, and whether it was chosen during the present one. */
  #nextBytes: number
  #isNextChosen = false
  /** Set while the present journal file is to end before the next group commit. */
  #renewal: PromiseWithResolvers<number> | null = null
  readonly #recent = new RecentEnds()
  #waiting: JournalEntry[] = []
  /**
   * Memory for the group commit that is being written; there is only one at a time. New memory for each would
   * keep the garbage collector busy.
   */
  #space: Buffer | null = null
  #writing: Promise<void> | null = null
  #hasEnded = false

  constructor(parts: JournalParts, start: JournalStart) {
    this.#parts = parts
    this.#next = start
    this.#files = new JournalFiles(parts.disk, parts.folder)
    this.#nextBytes = parts.partBytesMin
  }

  /** The next journal file and frame, once all added entries are written. */
  get next(): JournalStart {
    return this.#next
  }

  /** The number of the frame that is being written; null: none is. */
  get writing(): number | null {
    return this.#writing === null ? null : this.#next.frame
  }

  /** Adds an entry to the next group commit. Its bytes must not change before it is reported as written. */
  add(entry: JournalEntry): void {
    if (this.#hasEnded) return
    this.#waiting.push(entry)
    this.writeSoon()
  }

  /** Schedules a group commit, if none is under way. */
  writeSoon(): void {
    if (this.#writing !== null) return
    // Everything else that arrives in this turn of the event loop joins the same group commit.
    this.#writing = new Promise<void>(resolve => this.#parts.clock.afterPending(resolve)).then(() =>
      this.#writeAll(),
    )
  }

  /** Resolves when everything that was added is durable, or never will be. */
  async idle(): Promise<void> {
    while (this.#writing !== null) await this.#writing
  }

  /** {@link JournalFiles.removeLeftovers} */
  removeLeftovers(): Promise<void> {
    return this.#files.removeLeftovers()
  }

  /**
   * Takes the files before this sequence out of the journal. Each is gone durably before the next one, so
   * that a crash leaves no gap between them.
   */
  async dropBefore(part: number): Promise<void> {
    for (const sequence of await this.sequences())
      if (sequence < part) await this.#files.drop(sequence, this.#nextBytes)
  }

  /** Returns the sequences of the journal files that are on the disk, oldest first. */
  async sequences(): Promise<number[]> {
    return (await this.#parts.disk.list(this.#parts.folder)).flatMap(name => sequenceOf(name) ?? [])
  }

  /**
   * Goes on in a new journal file. The old ones are deleted instead of reused when they are dropped: they may
   * hold records that are deleted elsewhere. Resolves with the sequence of the first new file. Rejects if
   * there is no space for it.
   */
  async renew(): Promise<number> {
    if (this.#currentFile?.isHalfFull === false && this.#ageMs > QUICK_MS)
      this.#choose(this.#currentFile.fileBytes / 4)
    await this.#files.prepare(this.#nextBytes, true)
    if (this.#hasEnded) return this.#next.sequence
    this.#renewal ??= Promise.withResolvers()
    this.writeSoon()
    return this.#renewal.promise
  }

  async close(): Promise<void> {
    await this.idle()
    this.#hasEnded = true
    await this.#currentFile?.file.close()
    await this.#files.idle()
    // The next start removes what is left.
    await this.#files.retire().catch(() => {})
  }

  async #writeAll(): Promise<void> {
    try {
      while (this.#hasWork())
        await (this.#renewal === null ? this.#groupCommit(this.#takeEntries()) : this.#endFile(this.#renewal))
    } catch (error) {
      this.#hasEnded = true
      this.#waiting = []
      this.#parts.failed(error)
    }
    this.#writing = null
  }

  #hasWork(): boolean {
    this.#parts.beforeRound()
    return this.#waiting.length > 0 || this.#renewal !== null
  }

  async #endFile(renewal: PromiseWithResolvers<number>): Promise<void> {
    await this.#currentFile?.file.close()
    this.#currentFile = null
    await this.#files.retire()
    this.#renewal = null
    renewal.resolve(this.#next.sequence)
  }

  #takeEntries(): JournalEntry[] {
    let bytes = 0
    let count = 0
    while (count < this.#waiting.length && (count === 0 || bytes < this.#parts.roundBytesMax))
      bytes += payloadOf(this.#waiting[count++]!).length
    return this.#waiting.splice(0, count)
  }

  async #groupCommit(entries: readonly JournalEntry[]): Promise<void> {
    const frame = { number: this.#next.frame, entries, ends: this.#recent.all, retold: this.#recent.frames }
    const bytes = frameBytes(frame)
    const { clock, measures, patience } = this.#parts
    const part =
      this.#currentFile?.fits(bytes) === true
        ? this.#currentFile
        : await patience.run(() => this.#beginFile(bytes))
    this.#space ??=
      part.file.writeBlocks === undefined ? Buffer.allocUnsafeSlow(SPACE_BYTES) : blockMemory(SPACE_BYTES)

    const began = clock.monotonic()
    await part.write(bytes, target => encodeFrame(frame, this.#next.salt, target), this.#space)
    measures.roundMs.observe(clock.monotonic() - began)

    this.#next = { ...this.#next, frame: this.#next.frame + 1 }
    this.#recent.wrote(entries, bytes)
    if (part.isHalfFull && !this.#isNextChosen) this.#prepareNext(part)
    this.#parts.written(entries, part.sequence)
  }

  async #beginFile(frameBytes: number): Promise<JournalFileWriter> {
    const bytesMin = Math.max(this.#parts.partBytesMin, fileBytesFor(frameBytes))
    const part = await this.#files.begin(this.#next, bytesMin, Math.max(bytesMin, this.#nextBytes))
    await this.#currentFile?.file.close()
    this.#currentFile = part
    this.#begunAt = this.#parts.clock.monotonic()
    this.#isNextChosen = false
    this.#next = { ...this.#next, sequence: part.sequence + 1 }
    return part
  }

  get #ageMs(): number {
    return this.#parts.clock.monotonic() - this.#begunAt
  }

  /** Prepares the next journal file while the present one is still in use. */
  #prepareNext({ fileBytes }: JournalFileWriter): void {
    this.#isNextChosen = true
    this.#choose(this.#ageMs < QUICK_MS ? 4 * fileBytes : fileBytes)
    // It is tried again when it is needed: there may be space for it by then.
    this.#files.prepare(this.#nextBytes).catch(() => {})
  }

  /** Journal files have few sizes, so that they can be used again. */
  #choose(bytes: number): void {
    const { partBytesMin, partBytesMax } = this.#parts
    const doublings = Math.floor(Math.log2(Math.min(bytes, partBytesMax()) / partBytesMin))
    this.#nextBytes = partBytesMin * 2 ** Math.max(0, doublings)
  }
}
