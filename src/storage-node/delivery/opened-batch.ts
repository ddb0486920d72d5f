import { messageOf } from '../../shared/base/errors.ts'
import { lowerBound } from '../../shared/base/lower-bound.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { nextTurn } from '../../shared/io/in-steps.ts'
import { batchContentFault } from '../../shared/protocol/kafka/batch-content.ts'
import { decompressed } from '../../shared/protocol/kafka/compression.ts'
import { baseOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { headerCounts, type ReadRecord, recordsOneByOne } from '../../shared/protocol/kafka/records.ts'

/** A batch may have millions of tiny records. Only so many are parsed at a time. */
const WINDOW = 2_000
/** The most headers of one record, and about the most that are parsed at a time. */
export const HEADERS_MAX = 10_000
const RECORDS_PER_TURN = 50_000

/** The records of a batch, by their offsets. */
export class OpenedBatch {
  /** Why its records cannot be read; null: they can. */
  readonly fault: string | null
  readonly #batch: Buffer
  #rest: Generator<ReadRecord>
  #window: ReadRecord[] = []
  /** The window has all records from this offset to its last one. */
  #from: number

  private constructor(batch: Buffer, fault: string | null) {
    this.fault = fault
    this.#batch = batch
    this.#rest = recordsOneByOne(batch)
    this.#from = baseOffsetOf(batch)
  }

  static async of(batch: Buffer, clock: Clock): Promise<OpenedBatch> {
    try {
      const opened = await decompressed(batch)
      const fault = await batchContentFault(opened, () => nextTurn(clock))
      return new OpenedBatch(opened, fault?.message ?? (await headersFault(opened, clock)))
    } catch (error) {
      return new OpenedBatch(batch, `its batch cannot be decompressed within 32 MiB (${messageOf(error)})`)
    }
  }

  get bytes(): number {
    return this.#batch.length
  }

  /** Null: compaction has removed the record, or the batch has a fault. */
  recordAt(offset: number): ReadRecord | null {
    if (this.fault !== null) return null
    // Records that are passed over are not parsed.
    if (offset < this.#from || offset > (this.#window.at(-1)?.offset ?? this.#from) + WINDOW) {
      this.#rest = recordsOneByOne(this.#batch, offset - (WINDOW >> 1))
      this.#window = []
      this.#from = offset - (WINDOW >> 1)
    }
    while ((this.#window.at(-1)?.offset ?? -1) < offset) if (!this.#slide()) return null
    const window = this.#window
    const record = window[lowerBound(window.length, i => window[i]!.offset < offset)]!
    return record.offset === offset ? record : null
  }

  /** Returns false at the end of the batch. */
  #slide(): boolean {
    const window: ReadRecord[] = []
    for (let headers = 0; window.length < WINDOW && headers < HEADERS_MAX; ) {
      const { done, value } = this.#rest.next()
      if (done === true) break
      window.push(value)
      headers += value.headers.length
    }
    if (window.length === 0) return false
    if (this.#window.length > 0) this.#from = this.#window.at(-1)!.offset + 1
    this.#window = window
    return true
  }
}

async function headersFault(batch: Buffer, clock: Clock): Promise<string | null> {
  if (batch.length < 2 * HEADERS_MAX) return null
  let records = 0
  for (const count of headerCounts(batch)) {
    if (count > HEADERS_MAX)
      return `a record of its batch has ${count} headers, and the limit is ${HEADERS_MAX}`
    if (++records % RECORDS_PER_TURN === 0) await nextTurn(clock)
  }
  return null
}
