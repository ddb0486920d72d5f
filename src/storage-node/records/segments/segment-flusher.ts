import type { PartitionLog } from '../partition-log.ts'
import type { Patience } from '../patience.ts'

/** A log is flushed when it has this many bytes. Smaller pieces cost more than they are worth. */
export const PIECE_BYTES = 256 * 1024
/** Pieces that a log may bring to one write. */
const PIECES_AT_ONCE = 4
/** Writes at a time. Each needs a turn of the event loop, and under load turns are long. */
const WRITES_MAX = 8
/** Memory that a batch takes beside its bytes, about. */
const BATCH_OVERHEAD = 400

export type SegmentFlusherParts = {
  /** {@link PIECE_BYTES}, or fewer. */
  readonly pieceBytes: number
  /** Producers wait while more bytes than this are in no segment yet. From half of it on, every log is flushed. */
  readonly unflushedBytesMax: number
  readonly patience: Patience
  /** Returns the number of batches that are in no segment yet. */
  readonly batches: () => number
  /** True while the syncs of segments are too far behind. {@link SegmentFlusher.runDueWork} must be called when that may have changed. */
  readonly isAhead: () => boolean
  /** Called when everything in the journal files before this one is in segments. */
  readonly flushedBefore: (part: number) => void
  readonly failed: (error: unknown) => void
}

/**
 * Moves batches from the journal to segments, in the background. When a new journal file has begun, it moves
 * everything that is left in older ones. Logs with many bytes are moved at any time. It syncs nothing: the
 * next checkpoint does.
 */
export class SegmentFlusher {
  readonly #parts: SegmentFlusherParts
  /** Logs with batches that are in no segment yet, the one that has waited longest first. */
  readonly #unflushed = new Set<PartitionLog>()
  readonly #large = new Set<PartitionLog>()
  /** Logs that may still have batches that are only in journal files before {@link #keptFrom}. */
  #old = new Set<PartitionLog>()
  /** Logs for which callers wait, each with their number. */
  readonly #urgent = new Map<PartitionLog, number>()
  readonly #writing = new Map<PartitionLog, Promise<void>>()
  #progress: PromiseWithResolvers<void> | null = null
  #bytes = 0
  /** The sequence of the newest journal file. */
  #newest = 0
  /** Journal files before this one are to be deleted. */
  #keptFrom = 0
  #isDropDue = false
  #takesAll = false
  #hasFailed = false
  #capacity: PromiseWithResolvers<void> | null = null

  constructor(parts: SegmentFlusherParts) {
    this.#parts = parts
  }

  /** Bytes that were admitted and are in no segment yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** Adds bytes that were admitted. They are in memory until they are flushed. */
  admitted(bytes: number): void {
    this.#bytes += bytes
  }

  /** Resolves when few enough bytes wait to be flushed. Null: no need to wait. */
  capacity(): Promise<void> | null {
    if (this.#bytes <= this.#parts.unflushedBytesMax) return null
    this.#capacity ??= Promise.withResolvers()
    const { promise } = this.#capacity
    this.runDueWork()
    return promise
  }

  /** Notes that the journal has more of these logs, in the journal file with this sequence. */
  wrote(logs: Iterable<PartitionLog>, part: number): void {
    for (const log of logs) {
      this.#unflushed.add(log)
      if (log.flusher.unflushedBytes >= this.#parts.pieceBytes) this.#large.add(log)
    }
    // No journal file before the first one could be deleted.
    if (this.#newest === 0) this.#keptFrom = part
    this.#newest = Math.max(this.#newest, part)
    this.runDueWork()
  }

  /** Notes that so many bytes have left the memory of a log. */
  flushed(bytes: number): void {
    this.#bytes -= bytes
    this.#progress?.resolve()
    this.#progress = null
    // Producers go on as soon as there is space, and not when much is free: so they wait often, and never long.
    if (this.#bytes > this.#parts.unflushedBytesMax) return
    this.#capacity?.resolve()
    this.#capacity = null
  }

  /** Stops flushing a log. Nothing more of it is written when it resolves. The journal must have no more writes of it to report. */
  async forget(log: PartitionLog): Promise<void> {
    for (const set of [this.#unflushed, this.#large, this.#old]) set.delete(log)
    await this.#writing.get(log)
    this.flushed(log.flusher.discardTail())
    this.runDueWork()
  }

  /** Has a piece of this log flushed soon, however small it is. */
  flushSoon(log: PartitionLog): void {
    this.#large.add(log)
    this.runDueWork()
  }

  /** Resolves when the records of this log before an offset are in segments. */
  async flush(log: PartitionLog, offset = log.end): Promise<void> {
    this.#urgent.set(log, (this.#urgent.get(log) ?? 0) + 1)
    while (log.flusher.unflushedBytes > 0 && log.flushedEnd < offset && !this.#hasFailed) {
      this.#progress ??= Promise.withResolvers()
      const { promise } = this.#progress
      this.runDueWork()
      await promise
    }
    const callers = this.#urgent.get(log)! - 1
    if (callers === 0) this.#urgent.delete(log)
    else this.#urgent.set(log, callers)
  }

  /** Flushes everything that is durable. Nothing may be written meanwhile. */
  async flushAll(): Promise<void> {
    this.#takesAll = true
    this.runDueWork()
    while (this.#writing.size > 0) await Promise.all(this.#writing.values())
    this.#takesAll = false
  }

  /** Begins the writes that are due. */
  runDueWork(): void {
    while (!this.#hasFailed && this.#writing.size < WRITES_MAX) {
      const log = this.#next()
      if (log === null) return
      this.#writing.set(log, this.#flush(log))
    }
  }

  /**
   * Returns the next log to flush. Logs that need the oldest journal files come first: else the journal could
   * grow without limit.
   */
  #next(): PartitionLog | null {
    const isAhead = !this.#takesAll && this.#parts.isAhead()
    const old = this.#nextOld()
    if (this.#old.size === 0 && this.#isDropDue) {
      this.#isDropDue = false
      this.#parts.flushedBefore(this.#keptFrom)
    }
    if (this.#old.size === 0 && this.#newest > this.#keptFrom) {
      this.#keptFrom = this.#newest
      this.#old = new Set(this.#unflushed)
      this.#isDropDue = true
      return this.#next()
    }
    const urgent = this.#firstReady(this.#urgent.keys())
    return isAhead ? urgent : (urgent ?? old ?? this.#nextLarge() ?? this.#nextOfAll())
  }

  #nextOld(): PartitionLog | null {
    for (const log of this.#old) {
      const { oldestPart } = log.flusher
      if (oldestPart === null || oldestPart >= this.#keptFrom) this.#old.delete(log)
      else if (!this.#writing.has(log)) return log
    }
    return null
  }

  /** Returns the next large log, and removes it from the list. {@link wrote} puts it back when the journal has more of it. */
  #nextLarge(): PartitionLog | null {
    for (const log of this.#large) {
      if (this.#writing.has(log)) continue
      this.#large.delete(log)
      if (this.#isReady(log)) return log
    }
    return null
  }

  /** Returns any log with durable batches, while memory is short or everything is to be flushed. Otherwise null. */
  #nextOfAll(): PartitionLog | null {
    const isShort = this.#bytes + this.#parts.batches() * BATCH_OVERHEAD > this.#parts.unflushedBytesMax / 2
    return isShort || this.#takesAll ? this.#firstReady(this.#unflushed) : null
  }

  #firstReady(logs: Iterable<PartitionLog>): PartitionLog | null {
    for (const log of logs) if (this.#isReady(log)) return log
    return null
  }

  #isReady(log: PartitionLog): boolean {
    return log.flusher.oldestPart !== null && !this.#writing.has(log) && this.#unflushed.has(log)
  }

  async #flush(log: PartitionLog): Promise<void> {
    const { patience, pieceBytes, failed } = this.#parts
    // Deleting a log makes space, so a log that was forgotten meanwhile waits no longer.
    const flush = async () => (this.#unflushed.has(log) ? log.flusher.flush(PIECES_AT_ONCE * pieceBytes) : 0)
    const bytes = await patience.run(flush).catch((error: unknown) => {
      this.#hasFailed = true
      failed(error)
      return 0
    })
    this.#writing.delete(log)
    // A log that was forgotten meanwhile stays forgotten.
    if (this.#unflushed.delete(log) && log.flusher.unflushedBytes > 0) {
      this.#unflushed.add(log)
      if (log.flusher.unflushedBytes >= pieceBytes) this.#large.add(log)
    }
    this.flushed(bytes)
    this.runDueWork()
  }
}
