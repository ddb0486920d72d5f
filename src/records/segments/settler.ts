import { type Deferred, deferred } from '../../base/deferred.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { Patience } from '../patience.ts'

/** Bytes that are written to a segment at a time. Smaller pieces cost more than they are worth, larger ones hold up the journal. */
export const PIECE_BYTES = 256 * 1024

export type SettlerParts = {
  readonly segmentBytes: number
  /** {@link PIECE_BYTES}, or fewer. */
  readonly pieceBytes: number
  /** Producers wait when more bytes than this are in no segment yet. They go on when no more than half of this is left. */
  readonly unsettledBytesMax: number
  readonly patience: Patience
  /** Called when everything in the parts before this one is in segments. Those parts can be deleted. */
  readonly settledBefore: (part: number) => Promise<void>
  readonly failed: (error: unknown) => void
}

/**
 * Moves batches from the journal to segments, in the background. When a new part has begun, it moves everything that is left in older ones. Logs with
 * many bytes are moved at any time.
 */
export class Settler {
  readonly #parts: SettlerParts
  /** Memory for the piece that is being written. There is only one at a time, as in the journal. */
  readonly #space: Buffer
  /** Logs with batches that are in no segment yet. */
  readonly #unsettled = new Set<PartitionLog>()
  readonly #large = new Set<PartitionLog>()
  /** Logs that may still have batches that are only in journal parts before {@link #keptFrom}. */
  #old = new Set<PartitionLog>()
  /** Logs for which a caller waits until nothing is left to settle. */
  readonly #urgent = new Set<PartitionLog>()
  #progress: Deferred<void> | null = null
  #bytes = 0
  /** The newest part of the journal. */
  #newest = 0
  /** Parts before this one are to be deleted. */
  #keptFrom = 0
  #isDropDue = false
  #takesAll = false
  #hasFailed = false
  /** True: more logs may have become due after the last look. */
  #looksAgain = false
  #working: Promise<void> | null = null
  #piece: { readonly log: PartitionLog; readonly done: Promise<void> } | null = null
  #capacity: Deferred<void> | null = null

  constructor(parts: SettlerParts) {
    this.#parts = parts
    this.#space = Buffer.allocUnsafeSlow(Math.min(parts.pieceBytes, parts.segmentBytes))
  }

  /** Bytes that were admitted and are in no segment yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** Adds bytes that were admitted. They are in memory until they are settled. */
  admitted(bytes: number): void {
    this.#bytes += bytes
  }

  /**
   * Resolves when few enough bytes wait to be settled. Null: no need to wait. While anybody waits, later callers
   * wait behind them. Otherwise those could keep the buffer full, and the first ones would never go on.
   */
  capacity(): Promise<void> | null {
    if (this.#capacity === null && this.#bytes <= this.#parts.unsettledBytesMax) return null
    this.#capacity ??= deferred()
    this.#start()
    return this.#capacity.promise
  }

  /** Notes that the journal has more of these logs, in this part. */
  wrote(logs: Iterable<PartitionLog>, part: number): void {
    for (const log of logs) {
      this.#unsettled.add(log)
      if (log.unsettledBytes >= this.#parts.pieceBytes) this.#large.add(log)
    }
    // No part before the first one could be deleted.
    if (this.#newest === 0) this.#keptFrom = part
    this.#newest = part
    this.#start()
  }

  /** Stops settling a log. Nothing more of it is written when it resolves. The journal must have no more writes of it to report. */
  async forget(log: PartitionLog): Promise<void> {
    for (const set of [this.#unsettled, this.#large, this.#old]) set.delete(log)
    if (this.#piece?.log === log) await this.#piece.done
    this.#settled(log.unsettledBytes)
  }

  /** Has a checkpoint written soon, even if no part of the journal can be deleted. */
  checkpointSoon(): void {
    this.#isDropDue = true
    this.#start()
  }

  /** Has a piece of this log settled soon, however small it is. */
  settleSoon(log: PartitionLog): void {
    this.#large.add(log)
    this.#start()
  }

  /** Resolves when all of this log is in segments. Nobody may write to it meanwhile. */
  async settle(log: PartitionLog): Promise<void> {
    while (log.unsettledBytes > 0 && !this.#hasFailed) {
      this.#urgent.add(log)
      this.#start()
      this.#progress ??= deferred()
      await this.#progress.promise
    }
    this.#urgent.delete(log)
  }

  /** Settles everything that is durable. Nothing may be written meanwhile. */
  async settleAll(): Promise<void> {
    this.#takesAll = true
    this.#start()
    while (this.#working !== null) await this.#working
    this.#takesAll = false
  }

  #start(): void {
    this.#looksAgain = this.#working !== null
    if (this.#looksAgain || this.#hasFailed) return
    this.#working = this.#work().finally(() => {
      this.#working = null
      if (this.#looksAgain) this.#start()
    })
  }

  async #work(): Promise<void> {
    try {
      for (let log = await this.#next(); log !== null; log = await this.#next()) {
        // It may have been forgotten since it was chosen.
        if (!this.#unsettled.has(log)) continue
        this.#piece = { log, done: this.#settle(log) }
        await this.#piece.done
        this.#piece = null
      }
    } catch (error) {
      this.#hasFailed = true
      this.#progressed()
      this.#parts.failed(error)
    }
  }

  /** Returns the next log to settle. Logs that need the oldest parts of the journal come first: else the journal could grow without limit. */
  async #next(): Promise<PartitionLog | null> {
    const old = this.#nextOld()
    if (old !== null) return old

    if (this.#isDropDue) {
      this.#isDropDue = false
      await this.#parts.patience.run(() => this.#parts.settledBefore(this.#keptFrom))
    }

    if (this.#newest > this.#keptFrom) {
      this.#keptFrom = this.#newest
      this.#old = new Set(this.#unsettled)
      this.#isDropDue = true
      return this.#next()
    }

    return this.#nextUrgent() ?? this.#nextLarge() ?? this.#nextOfAll()
  }

  #nextOld(): PartitionLog | null {
    for (const log of this.#old) {
      const { oldestPart } = log
      if (oldestPart !== null && oldestPart < this.#keptFrom) return log
      this.#old.delete(log)
    }
    return null
  }

  /** Returns the next large log, and removes it from the list. {@link wrote} puts it back when the journal has more of it. */
  #nextLarge(): PartitionLog | null {
    for (const log of this.#large) {
      this.#large.delete(log)
      if (log.oldestPart !== null) return log
    }
    return null
  }

  #nextUrgent(): PartitionLog | null {
    for (const log of this.#urgent) if (log.oldestPart !== null) return log
    return null
  }

  /** Returns any log with durable batches, while producers wait or everything is to be settled. Otherwise null. */
  #nextOfAll(): PartitionLog | null {
    if (this.#capacity === null && !this.#takesAll) return null
    for (const log of this.#unsettled) if (log.oldestPart !== null) return log
    return null
  }

  async #settle(log: PartitionLog): Promise<void> {
    const { patience, segmentBytes } = this.#parts
    // Deleting a log makes space, so a log that was forgotten meanwhile waits no longer.
    const settle = async () => (this.#unsettled.has(log) ? log.settle(this.#space, segmentBytes) : 0)
    this.#settled(await patience.run(settle))
    this.#progressed()
    if (log.unsettledBytes === 0) this.#unsettled.delete(log)
    // A log that was forgotten meanwhile stays forgotten.
    else if (log.unsettledBytes >= this.#parts.pieceBytes && this.#unsettled.has(log)) this.#large.add(log)
  }

  #progressed(): void {
    this.#progress?.resolve()
    this.#progress = null
  }

  #settled(bytes: number): void {
    this.#bytes -= bytes
    if (this.#capacity === null || this.#bytes > this.#parts.unsettledBytesMax / 2) return
    this.#capacity.resolve()
    this.#capacity = null
  }
}
