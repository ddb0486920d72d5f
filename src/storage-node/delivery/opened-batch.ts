import { messageOf } from 'dmq-wire/base/errors'
import { lowerBound } from '../../shared/base/lower-bound.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { nextTurn } from '../../shared/io/in-steps.ts'
import { BatchScan, batchContentFault, Turn } from '../../shared/protocol/kafka/batch-content.ts'
import { CODECS, decompressed } from '../../shared/protocol/kafka/compression.ts'
import { BATCH_HEADER_BYTES, codecOf, recordCountOf } from '../../shared/protocol/kafka/record-batch.ts'
import {
  headerCounts,
  type ReadRecord,
  recordAtPosition,
  recordHeadAt,
} from '../../shared/protocol/kafka/records.ts'

/** A batch may have millions of tiny records. The position of only one in this many is remembered. */
const MARK_EVERY = 64
/** The most headers of one record. */
export const HEADERS_MAX = 10_000
const RECORDS_PER_TURN = 50_000

/** `index`: of the record in its batch. No record before it has `offset` or a later one. */
type Position = { readonly index: number; readonly position: number; readonly offset: number }

/** The records of a batch, by their offsets. */
export class OpenedBatch {
  /** Why its records cannot be read; null: they can. */
  readonly fault: string | null
  readonly #batch: Buffer
  /** Positions of records with their offsets, as far as the batch was walked. */
  readonly #marks: Position[] = []
  /** The record after the last one that was looked for, which is mostly the next one that is wanted. */
  #next: Position = { index: 0, position: BATCH_HEADER_BYTES, offset: 0 }

  private constructor(batch: Buffer, fault: string | null) {
    this.fault = fault
    this.#batch = batch
  }

  /** Null: it is compressed, or too large to be checked without a pause. */
  static atOnce(batch: Buffer): OpenedBatch | null {
    if (codecOf(batch) !== CODECS.uncompressed || mayHaveManyHeaders(batch) || recordCountOf(batch) === 0)
      return null
    const scan = new BatchScan(batch, () => {})
    return scan.advance(new Turn()) ? new OpenedBatch(batch, scan.fault?.message ?? null) : null
  }

  /** For an uncompressed batch that this process has checked or built. */
  static unchecked(batch: Buffer): OpenedBatch {
    return new OpenedBatch(batch, null)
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
    const position = this.#positionOf(offset)
    return position === null ? null : recordAtPosition(this.#batch, position)
  }

  /** Records that are passed over are not parsed. */
  #positionOf(wanted: number): number | null {
    if (this.fault !== null) return null
    const marks = this.#marks
    const mark = marks[lowerBound(marks.length, i => marks[i]!.offset <= wanted) - 1]
    const isNextNearer = this.#next.offset <= wanted && this.#next.index >= (mark?.index ?? 0)
    let { index, position } = isNextNearer ? this.#next : (mark ?? { index: 0, position: BATCH_HEADER_BYTES })
    for (
      let head = recordHeadAt(this.#batch, position);
      head !== null && head.offset <= wanted;
      head = recordHeadAt(this.#batch, position)
    ) {
      if (index === MARK_EVERY * marks.length) marks.push({ index, position, offset: head.offset })
      index += 1
      if (head.offset === wanted) {
        this.#next = { index, position: head.end, offset: wanted + 1 }
        return position
      }
      position = head.end
    }
    return null
  }

  /** Returns a copy of the records from an offset on, up to about this many bytes, and the offset after them. Null: there is no such record. */
  excerpt(
    offset: number,
    bytesMax: number,
  ): { readonly opened: OpenedBatch; readonly batch: Buffer; readonly end: number } | null {
    const from = this.#positionOf(offset)
    if (from === null) return null
    let last = recordHeadAt(this.#batch, from)!
    for (
      let next = recordHeadAt(this.#batch, last.end);
      next !== null && next.end - from <= bytesMax;
      next = recordHeadAt(this.#batch, last.end)
    )
      last = next
    if (last.end - from > bytesMax) return null
    const batch = Buffer.concat([
      this.#batch.subarray(0, BATCH_HEADER_BYTES),
      this.#batch.subarray(from, last.end),
    ])
    return { opened: new OpenedBatch(batch, null), batch, end: last.offset + 1 }
  }
}

function mayHaveManyHeaders(batch: Buffer): boolean {
  return batch.length >= 2 * HEADERS_MAX
}

async function headersFault(batch: Buffer, clock: Clock): Promise<string | null> {
  if (!mayHaveManyHeaders(batch)) return null
  let records = 0
  for (const count of headerCounts(batch)) {
    if (count > HEADERS_MAX)
      return `a record of its batch has ${count} headers, and the limit is ${HEADERS_MAX}`
    if (++records % RECORDS_PER_TURN === 0) await nextTurn(clock)
  }
  return null
}
