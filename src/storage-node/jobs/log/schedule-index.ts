// The log of a queue log has a day's tombstones, and a new leader that read them all would take no job for seconds. So now and then the
// leader appends an index: the offsets of the jobs that wait. Its successor reads only those records, and all that follows the index.

import {
  BATCH_HEADER_BYTES,
  hasAppendTime,
  recordCountOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../shared/protocol/kafka/records.ts'
import { INDEX_ID } from '../../../shared/protocol/kafka/scheduled-record.ts'

/** An index is due after this many records, or after as many as it would list. So it costs a few bytes for each record. */
export const RECORDS_PER_INDEX = 20_000
/** With more jobs than this there is no index: it would not fit into a batch, and reading them takes most of the time anyway. */
export const INDEXED_JOBS_MAX = 200_000
/** The key of the only record of a batch begins within this many bytes. */
const KEY_END = BATCH_HEADER_BYTES + 16 + INDEX_ID.length

/** Returns the value of an index: the distances between its offsets, seven bits in each byte. */
export function indexValue(offsets: Float64Array): Buffer {
  const value = Buffer.allocUnsafe(8 * offsets.length)
  let length = 0
  let last = 0
  for (const offset of offsets.sort()) {
    let rest = offset - last
    for (; rest >= 128; rest = Math.floor(rest / 128)) value[length++] = 128 + (rest % 128)
    value[length++] = rest
    last = offset
  }
  return value.subarray(0, length)
}

export function* offsetsIn(value: Buffer): Generator<number> {
  let offset = 0
  let weight = 1
  for (const byte of value) {
    offset += (byte % 128) * weight
    weight = byte < 128 ? 1 : 128 * weight
    if (byte < 128) yield offset
  }
}

/** Returns the value, if the batch is an index. A client's record in a queue log always has a header with its time. */
export function indexIn(batch: Buffer): Buffer | null {
  if (recordCountOf(batch) !== 1 || !batch.subarray(BATCH_HEADER_BYTES, KEY_END).includes(INDEX_ID))
    return null
  const [record] = recordsIn(batch)
  return hasAppendTime(batch) && record?.key?.equals(INDEX_ID) && record.headers.length === 0
    ? record.value
    : null
}
