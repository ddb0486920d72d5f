import type { AsyncDisk, AsyncFile } from '../../io/async-disk.ts'
import type { Clock } from '../../io/clock.ts'
import type { RecordsMeasures } from '../measures.ts'
import type { Patience } from '../patience.ts'
import { encodeFrame, frameBytes, type JournalEntry } from './journal-frame.ts'
import { beginPart, PART_HEADER_BYTES, preparePart } from './journal-part.ts'
import { RecentEnds } from './recent-ends.ts'

/** A round takes about this many bytes. Further entries wait for the next round, so that one burst does not delay everybody. */
const ROUND_BYTES_MAX = 4 * 1024 * 1024

export type JournalParts = {
  readonly disk: AsyncDisk
  readonly folder: string
  readonly clock: Pick<Clock, 'afterPending' | 'monotonic'>
  readonly measures: RecordsMeasures
  /** Returns the best size for the next part at this moment, in bytes. */
  readonly partBytes: () => number
  /** Left out: {@link ROUND_BYTES_MAX}, which it may not exceed. */
  readonly roundBytesMax?: number | undefined
  readonly patience: Patience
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

type Part = {
  readonly sequence: number
  readonly path: string
  readonly file: AsyncFile
  readonly bytes: number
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
  #part: Part | null = null
  #end = 0
  #prepared: { readonly file: Promise<AsyncFile>; readonly bytes: number } | null = null
  readonly #recent = new RecentEnds()
  #waiting: JournalEntry[] = []
  /** Memory for the round that is being written; there is only one at a time. New memory for each would keep the garbage collector busy. */
  readonly #space = Buffer.allocUnsafeSlow(ROUND_BYTES_MAX + 1024 * 1024)
  #writing: Promise<void> | null = null
  #hasEnded = false

  constructor(parts: JournalParts, start: JournalStart) {
    this.#parts = parts
    this.#next = start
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

  async close(): Promise<void> {
    await this.idle()
    this.#hasEnded = true
    await this.#part?.file.close()
    await (await this.#prepared?.file.catch(() => null))?.close()
  }

  async #writeAll(): Promise<void> {
    try {
      while (this.#waiting.length > 0) await this.#writeRound(this.#takeRound())
    } catch (error) {
      this.#hasEnded = true
      this.#waiting = []
      this.#parts.failed(error)
    }
    this.#writing = null
  }

  #takeRound(): JournalEntry[] {
    let bytes = 0
    let count = 0
    while (
      count < this.#waiting.length &&
      (count === 0 || bytes < (this.#parts.roundBytesMax ?? ROUND_BYTES_MAX))
    )
      bytes += this.#waiting[count++]!.bytes.length
    return this.#waiting.splice(0, count)
  }

  async #writeRound(entries: readonly JournalEntry[]): Promise<void> {
    const frame = { number: this.#next.frame, entries, ends: this.#recent.all, retold: this.#recent.frames }
    const part = await this.#parts.patience.run(() => this.#partFor(frameBytes(frame)))
    const bytes = encodeFrame(frame, this.#next.salt, this.#space)
    const { clock, measures } = this.#parts
    const began = clock.monotonic()
    await part.file.writeDurably(bytes, this.#end)
    measures.roundMs.observe(clock.monotonic() - began)

    this.#end += bytes.length
    this.#next = { ...this.#next, frame: this.#next.frame + 1 }
    this.#recent.wrote(entries, bytes.length)
    if (this.#end > part.bytes / 2) this.#prepare(0)
    this.#parts.written(entries, part.sequence)
  }

  async #partFor(bytes: number): Promise<Part> {
    if (this.#part !== null && this.#end + bytes <= this.#part.bytes) return this.#part

    const { disk, folder } = this.#parts
    const prepared = this.#prepare(PART_HEADER_BYTES + bytes)
    this.#prepared = null
    const file = await prepared.file

    const { sequence, frame: firstFrame } = this.#next
    const path = await beginPart(disk, folder, file, { sequence, firstFrame })
    await this.#part?.file.close()

    this.#part = { sequence, path, file, bytes: prepared.bytes }
    this.#end = PART_HEADER_BYTES
    this.#next = { ...this.#next, sequence: sequence + 1 }
    return this.#part
  }

  /** Prepares the next part while the current one is still in use. Prepares a new one if a batch is larger than the one that is ready. */
  #prepare(leastBytes: number): { readonly file: Promise<AsyncFile>; readonly bytes: number } {
    const before = this.#prepared
    if (before !== null && before.bytes >= leastBytes) return before

    const { disk, folder, partBytes } = this.#parts
    const bytes = Math.max(partBytes(), leastBytes)
    const gone = before === null ? Promise.resolve() : before.file.then(file => file.close())
    const file = gone.then(() => preparePart(disk, folder, bytes))
    // A part that could not be prepared is tried again when it is needed: there may be space for it by then. Only the caller that needs it gets the
    // error.
    file.catch(() => {
      if (this.#prepared?.file === file) this.#prepared = null
    })

    this.#prepared = { file, bytes }
    return this.#prepared
  }
}
