import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import { blockMemory } from '../../../shared/io/async-disk.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { RecordsMeasures } from '../measures.ts'
import type { Patience } from '../patience.ts'
import { type JournalEntry, payloadOf } from './journal-entry.ts'
import { encodeFrame, frameBytes } from './journal-frame.ts'
import type { PartWriter } from './journal-part.ts'
import { fileBytesFor, sequenceOf } from './journal-part.ts'
import { PartFiles } from './part-files.ts'
import { RecentEnds } from './recent-ends.ts'

/** A round takes about this many bytes. Further entries wait for the next round, so that one burst does not delay everybody. */
export const ROUND_BYTES_MAX = 4 * 1024 * 1024
const SPACE_BYTES = ROUND_BYTES_MAX + 1024 * 1024
/** Each part costs a checkpoint. If half of one is filled in less than this time, the next one is four times as large. */
const QUICK_MS = 15_000

export type JournalParts = {
  readonly disk: AsyncDisk
  readonly folder: string
  readonly clock: Pick<Clock, 'afterPending' | 'monotonic'>
  readonly measures: RecordsMeasures
  /** A part has this size on a quiet node. It is larger where that fills quickly, up to what `partBytesMax` returns. */
  readonly partBytesMin: number
  readonly partBytesMax: () => number
  /** {@link ROUND_BYTES_MAX} at most. */
  readonly roundBytesMax: number
  readonly patience: Patience
  /** Called before a round takes its entries. Those that it adds are part of the round. */
  readonly beforeRound: () => void
  /** Called when entries are durable, in the part with this sequence. They come in the order in which they were added. */
  readonly written: (entries: readonly JournalEntry[], part: number) => void
  /** Called when a write or a sync has failed: nothing more becomes durable, ever. */
  readonly failed: (error: unknown) => void
}

/** The place where a journal goes on. */
export type JournalStart = {
  /** The number of the next part. */
  readonly sequence: number
  /** The number of the next frame. */
  readonly frame: number
  /** A random number of 32 bits that is part of every checksum, so that data from clients cannot pass for a frame. */
  readonly salt: number
}

/**
 * One journal for all partition logs of a disk: one synced write serves all producers that wait. Entries that arrive while a round is written make up
 * the next one.
 *
 * The first failure ends the journal. Nothing is tried again: after a failed sync the system may take lost pages for written ones.
 */
export class Journal {
  readonly #parts: JournalParts
  #next: JournalStart
  readonly #files: PartFiles
  #part: PartWriter | null = null
  #begunAt = 0
  /** The size for the next part, and whether it was chosen during the present one. */
  #nextBytes: number
  #isNextChosen = false
  /** Set while the present part is to end before the next round. */
  #renewal: PromiseWithResolvers<number> | null = null
  readonly #recent = new RecentEnds()
  #waiting: JournalEntry[] = []
  /** Memory for the round that is being written; there is only one at a time. New memory for each would keep the garbage collector busy. */
  #space: Buffer | null = null
  #writing: Promise<void> | null = null
  #hasEnded = false

  constructor(parts: JournalParts, start: JournalStart) {
    this.#parts = parts
    this.#next = start
    this.#files = new PartFiles(parts.disk, parts.folder)
    this.#nextBytes = parts.partBytesMin
  }

  /** The next part and frame, once all added entries are written. */
  get next(): JournalStart {
    return this.#next
  }

  /** The number of the frame that is being written; null: none is. */
  get writing(): number | null {
    return this.#writing === null ? null : this.#next.frame
  }

  /** Adds an entry to the next round. Its bytes must not change before it is reported as written. */
  add(entry: JournalEntry): void {
    if (this.#hasEnded) return
    this.#waiting.push(entry)
    this.writeSoon()
  }

  /** Has a round begin soon, if none is under way. */
  writeSoon(): void {
    if (this.#writing !== null) return
    // Everything else that arrives in this turn of the event loop joins the same round.
    this.#writing = new Promise<void>(resolve => this.#parts.clock.afterPending(resolve)).then(() =>
      this.#writeAll(),
    )
  }

  /** Resolves when everything that was added is durable, or never will be. */
  async idle(): Promise<void> {
    while (this.#writing !== null) await this.#writing
  }

  /** {@link PartFiles.removeLeftovers} */
  removeLeftovers(): Promise<void> {
    return this.#files.removeLeftovers()
  }

  /** Takes the parts before this one out of the journal. Each is gone durably before the next one, so that a crash leaves no gap between them. */
  async dropBefore(part: number): Promise<void> {
    for (const sequence of await this.sequences())
      if (sequence < part) await this.#files.drop(sequence, this.#nextBytes)
  }

  /** Returns the parts that are on the disk, oldest first. */
  async sequences(): Promise<number[]> {
    return (await this.#parts.disk.list(this.#parts.folder)).flatMap(name => sequenceOf(name) ?? [])
  }

  /**
   * Goes on in a new file, and deletes the old ones when their parts are dropped: they may hold records that are
   * deleted elsewhere. Resolves with the sequence of the first new part. Rejects if there is no space for it.
   */
  async renew(): Promise<number> {
    if (this.#part?.isHalfFull === false && this.#ageMs > QUICK_MS) this.#choose(this.#part.fileBytes / 4)
    await this.#files.prepare(this.#nextBytes, true)
    if (this.#hasEnded) return this.#next.sequence
    this.#renewal ??= Promise.withResolvers()
    this.writeSoon()
    return this.#renewal.promise
  }

  async close(): Promise<void> {
    await this.idle()
    this.#hasEnded = true
    await this.#part?.file.close()
    await this.#files.idle()
    // The next start removes what is left.
    await this.#files.retire().catch(() => {})
  }

  async #writeAll(): Promise<void> {
    try {
      while (this.#hasWork())
        await (this.#renewal === null ? this.#writeRound(this.#takeRound()) : this.#endPart(this.#renewal))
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

  async #endPart(renewal: PromiseWithResolvers<number>): Promise<void> {
    await this.#part?.file.close()
    this.#part = null
    await this.#files.retire()
    this.#renewal = null
    renewal.resolve(this.#next.sequence)
  }

  #takeRound(): JournalEntry[] {
    let bytes = 0
    let count = 0
    while (count < this.#waiting.length && (count === 0 || bytes < this.#parts.roundBytesMax))
      bytes += payloadOf(this.#waiting[count++]!).length
    return this.#waiting.splice(0, count)
  }

  async #writeRound(entries: readonly JournalEntry[]): Promise<void> {
    const frame = { number: this.#next.frame, entries, ends: this.#recent.all, retold: this.#recent.frames }
    const bytes = frameBytes(frame)
    const { clock, measures, patience } = this.#parts
    const part =
      this.#part?.fits(bytes) === true ? this.#part : await patience.run(() => this.#beginPart(bytes))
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

  async #beginPart(frameBytes: number): Promise<PartWriter> {
    const bytesMin = Math.max(this.#parts.partBytesMin, fileBytesFor(frameBytes))
    const part = await this.#files.begin(this.#next, bytesMin, Math.max(bytesMin, this.#nextBytes))
    await this.#part?.file.close()
    this.#part = part
    this.#begunAt = this.#parts.clock.monotonic()
    this.#isNextChosen = false
    this.#next = { ...this.#next, sequence: part.sequence + 1 }
    return part
  }

  get #ageMs(): number {
    return this.#parts.clock.monotonic() - this.#begunAt
  }

  /** Prepares the next part while the present one is still in use. */
  #prepareNext({ fileBytes }: PartWriter): void {
    this.#isNextChosen = true
    this.#choose(this.#ageMs < QUICK_MS ? 4 * fileBytes : fileBytes)
    // It is tried again when it is needed: there may be space for it by then.
    this.#files.prepare(this.#nextBytes).catch(() => {})
  }

  /** Parts have few sizes, so that their files can be used again. */
  #choose(bytes: number): void {
    const { partBytesMin, partBytesMax } = this.#parts
    const doublings = Math.floor(Math.log2(Math.min(bytes, partBytesMax()) / partBytesMin))
    this.#nextBytes = partBytesMin * 2 ** Math.max(0, doublings)
  }
}
