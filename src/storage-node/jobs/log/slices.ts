// Cuts batches into slices that can be read and checked alone. A batch has one checksum, and may have a megabyte.

import { assert } from '../../../shared/base/assert.ts'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { crc32c } from '../../../shared/protocol/kafka/crc32c.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytes,
  codecOf,
  isControl,
  isTransactional,
  lastOffsetOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import {
  positionOfRecord,
  type ReadRecord,
  recordAtPosition,
  recordHeadAt,
} from '../../../shared/protocol/kafka/records.ts'

/** Only a slice of one record is longer. */
const SLICE_BYTES = 8 * 1024

/** The numbers of a slice. `header`: which one it has; {@link WHOLE}: it consists of whole batches. */
const FIELDS = { offset: 0, from: 1, to: 2, checksum: 3, header: 4 } as const
const WIDTH = 5
const WHOLE = 2 ** 32 - 1

/** True if the bytes of each record are all that a reader needs. */
export function isSliceable(batch: Buffer): boolean {
  return codecOf(batch) === 0 && !isTransactional(batch) && !isControl(batch)
}

/** Where the records of some batches lie. It keeps none of them. Positions count from the first batch. */
export class Slices {
  readonly first: number
  readonly end: number
  readonly #rows: Uint32Array
  /** Of the batches that are cut. A record has its offset and its time as distances from these. */
  readonly #headers: Buffer

  /** `bytes`: sound batches, one behind the other. */
  constructor(bytes: Buffer) {
    const rows: number[] = []
    const headers: Buffer[] = []
    this.first = this.end = baseOffsetOf(bytes)
    const add = (offset: number, from: number, to: number, header: number): void => {
      const last = rows.length - WIDTH
      if (rows[last + FIELDS.header] === header && to - rows[last + FIELDS.from]! <= SLICE_BYTES)
        rows[last + FIELDS.to] = to
      else rows.push(offset - this.first, from, to, 0, header)
    }
    for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
      const batch = bytes.subarray(at, at + batchBytes(bytes, at))
      assert(isSliceable(batch), 'its records can be read without the others')
      this.end = lastOffsetOf(batch) + 1
      if (batch.length <= SLICE_BYTES) {
        add(baseOffsetOf(batch), at, at + batch.length, WHOLE)
        continue
      }
      let from = BATCH_HEADER_BYTES
      for (let head = recordHeadAt(batch, from); head !== null; head = recordHeadAt(batch, from)) {
        add(head.offset, at + from, at + head.end, headers.length)
        from = head.end
      }
      headers.push(batch.subarray(0, BATCH_HEADER_BYTES))
    }
    for (let at = 0; at < rows.length; at += WIDTH)
      rows[at + FIELDS.checksum] = crc32c(bytes.subarray(rows[at + FIELDS.from], rows[at + FIELDS.to]))
    this.#rows = Uint32Array.from(rows)
    // A small buffer from Node's pool would keep all of that in memory.
    this.#headers = Buffer.allocUnsafeSlow(headers.length * BATCH_HEADER_BYTES)
    for (const [i, header] of headers.entries()) this.#headers.set(header, i * BATCH_HEADER_BYTES)
  }

  get count(): number {
    return this.#rows.length / WIDTH
  }

  /** The memory that it takes. */
  get bytes(): number {
    return this.#rows.byteLength + this.#headers.length
  }

  #field(slice: number, name: keyof typeof FIELDS): number {
    return this.#rows[slice * WIDTH + FIELDS[name]]!
  }

  /** Returns the slice that has the record, unless compaction has removed that. -1: none has. */
  sliceWith(offset: number): number {
    return lowerBound(this.count, slice => this.first + this.#field(slice, 'offset') <= offset) - 1
  }

  from(slice: number): number {
    return this.#field(slice, 'from')
  }

  to(slice: number): number {
    return this.#field(slice, 'to')
  }

  isSound(slice: number, bytes: Buffer): boolean {
    return crc32c(bytes) === this.#field(slice, 'checksum')
  }

  /** `bytes`: those of the slice. */
  recordIn(slice: number, bytes: Buffer, offset: number): ReadRecord | null {
    const header = this.#field(slice, 'header')
    if (header !== WHOLE)
      return recordFrom(bytes, 0, offset, this.#headers.subarray(header * BATCH_HEADER_BYTES))
    let at = 0
    while (at < bytes.length && lastOffsetOf(bytes, at) < offset) at += batchBytes(bytes, at)
    if (at === bytes.length) return null
    const batch = bytes.subarray(at, at + batchBytes(bytes, at))
    return recordFrom(batch, BATCH_HEADER_BYTES, offset, batch)
  }
}

function recordFrom(bytes: Buffer, start: number, offset: number, header: Buffer): ReadRecord | null {
  const position = positionOfRecord(bytes, start, offset, header)
  return position < 0 ? null : recordAtPosition(bytes, position, header)
}
