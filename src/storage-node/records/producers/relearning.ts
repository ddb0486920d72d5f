import { headerOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { SCAN_BYTES } from '../segments/segment-file.ts'
import type { ProducerState } from './learn-batch.ts'
import { learnBatch } from './learn-batch.ts'
import { Producers } from './producers.ts'
import type { Aborted } from './transactions.ts'
import { Transactions } from './transactions.ts'

/** A log, as far as a second reading needs it. */
export type RelearnedLog = ProducerState & {
  /** The local log start offset. */
  readonly start: number
  /** The log end offset. */
  readonly end: number
  readonly committed: number
  read(offset: number, bytesMax: number): Buffer[] | Promise<Buffer[]>
}

/**
 * Derives the producers and transactions of a log again, from one offset on, beside the state in use. A repair
 * needs that: the other replica may have batches that were missing here, or may have compacted less.
 */
export class Relearning {
  readonly #log: RelearnedLog
  readonly #now: number
  readonly #found: ProducerState
  #offset: number

  /** `now`: epoch milliseconds. `recalled`: what {@link AbortedIndex.recall} has returned for `from`. */
  constructor(log: RelearnedLog, from: number, now: number, recalled: readonly Aborted[]) {
    this.#log = log
    this.#now = now
    this.#offset = Math.max(from, log.start)
    const transactions = from <= log.start ? new Transactions() : log.transactions.before(from, recalled)
    this.#found = { producers: new Producers(), transactions }
  }

  /** Passes on batches that are to replace those of the log, and learns from them. */
  async *passing(batches: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const batch of batches) {
      this.#learn(batch)
      yield batch
    }
  }

  /** Reads on in the log. Null: it has reached the end, in this turn of the event loop. Throws {@link UnreadableRecords}. */
  catchUp(): Promise<void> | null {
    while (this.#offset < this.#log.end) {
      const batches = this.#log.read(Math.max(this.#offset, this.#log.start), SCAN_BYTES)
      if (!Array.isArray(batches)) return batches.then(read => this.#learnAll(read))
      this.#learnAll(batches)
    }
    return null
  }

  /** Replaces the state in use. {@link catchUp} must just have returned null. */
  apply(): void {
    const { producers, transactions, start, committed } = this.#log
    producers.merge(this.#found.producers)
    transactions.replaceBy(this.#found.transactions)
    transactions.forgetBefore(start)
    transactions.committed(committed)
  }

  #learnAll(batches: readonly Buffer[]): void {
    for (const batch of batches) this.#learn(batch)
    // The log ends with a gap, or its records were deleted meanwhile.
    if (batches.length === 0) this.#skipTo(this.#offset < this.#log.start ? this.#log.start : this.#log.end)
  }

  #learn(batch: Buffer): void {
    const header = headerOf(batch)
    this.#skipTo(header.baseOffset)
    learnBatch(this.#found, batch, header, this.#now)
    this.#offset = header.lastOffset + 1
  }

  #skipTo(offset: number): void {
    if (offset <= this.#offset) return
    this.#found.transactions.passHole(this.#offset)
    this.#offset = offset
  }
}
