import {
  BATCH_HEADER_BYTES,
  checksumOf,
  stamp,
  writeI64,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordBytes } from '../../../../src/shared/protocol/kafka/records.ts'

export type BatchContent = {
  readonly count?: number
  readonly timestamp?: number
  readonly maxTimestamp?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly codec?: number
  /** Bytes in the place of the records; logs do not look at them. */
  readonly payload?: Buffer | string
}

/** Returns a batch as a producer sends it, but with any bytes instead of records. */
export function batchOf(content: BatchContent = {}): Buffer {
  const { count = 1, timestamp = 1_000, payload = 'records' } = content
  const records = Buffer.from(payload)
  const batch = Buffer.alloc(BATCH_HEADER_BYTES + records.length)

  stamp(batch, 0, -1)
  batch.writeInt32BE(batch.length - 12, 8)
  batch.writeInt8(2, 16)
  batch.writeInt16BE(content.codec ?? 0, 21)
  batch.writeInt32BE(count - 1, 23)
  writeI64(batch, timestamp, 27)
  writeI64(batch, content.maxTimestamp ?? timestamp, 35)
  writeI64(batch, content.producerId ?? -1, 43)
  batch.writeInt16BE(content.producerEpoch ?? -1, 51)
  batch.writeInt32BE(content.baseSequence ?? -1, 53)
  batch.writeInt32BE(count, 57)

  records.copy(batch, BATCH_HEADER_BYTES)
  batch.writeUInt32BE(checksumOf(batch), 17)
  return batch
}

/** Returns a batch that a leader takes from a client. Each record has the payload as its value, and the last one the largest time. */
export function producedBatch(content: BatchContent = {}): Buffer {
  const { count = 1, timestamp = 1_000, maxTimestamp = timestamp, payload = 'records' } = content
  const records = Array.from({ length: count }, (_, i) =>
    recordBytes(
      { key: null, value: Buffer.from(payload) },
      i,
      i === count - 1 ? maxTimestamp - timestamp : 0,
    ),
  )
  return batchOf({ ...content, payload: Buffer.concat(records) })
}
