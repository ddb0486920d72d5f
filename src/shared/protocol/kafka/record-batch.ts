import { crc32c } from './crc32c.ts'

/**
 * A record batch of format 2, as Kafka's clients send it and as it lies in a partition log. All numbers are big-endian.
 *
 * ```
 *  0  i64  base offset: that of the first record
 *  8  i32  bytes behind this field
 * 12  i32  epoch of the leader that took the batch
 * 16  i8   format: 2
 * 17  u32  CRC-32C of everything from 21 on
 * 21  i16  attributes: codec (bits 0 to 2), append time (3), transactional (4), control (5)
 * 23  i32  offset of the last record, from the base offset
 * 27  i64  timestamp of the first record
 * 35  i64  largest timestamp
 * 43  i64  producer id, -1: none
 * 51  i16  producer epoch
 * 53  i32  sequence of the first record
 * 57  i32  number of records
 * 61       the records, compressed together if there is a codec
 * ```
 *
 * Base offset and leader epoch are outside the checksum, so that a leader can write them in place. Source: Kafka's `DefaultRecordBatch`.
 */
export const BATCH_HEADER_BYTES = 61
/** Bytes up to the end of the length field: they must be there to know where a batch ends. */
export const BATCH_LENGTH_END = 12
export const BATCH_FORMAT = 2
export const NO_PRODUCER = -1
const CHECKED_FROM = 21
export const CONTROL = 1 << 5
export const TRANSACTIONAL = 1 << 4
export const APPEND_TIME = 1 << 3

/** The producer in whose transaction records are written. */
export type InTransaction = { readonly producerId: number; readonly producerEpoch: number }

export type BatchHeader = {
  readonly baseOffset: number
  /** The size of the whole batch. */
  readonly bytes: number
  readonly leaderEpoch: number
  readonly lastOffset: number
  readonly baseTimestamp: number
  readonly maxTimestamp: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly count: number
}

/** Returns the size of the batch that begins at `at`. At least {@link BATCH_LENGTH_END} bytes must be there. */
export function batchBytes(buffer: Buffer, at = 0): number {
  return BATCH_LENGTH_END + buffer.readInt32BE(at + 8)
}

export function baseOffsetOf(buffer: Buffer, at = 0): number {
  return readI64(buffer, at)
}

export function lastOffsetOf(buffer: Buffer, at = 0): number {
  return readI64(buffer, at) + buffer.readInt32BE(at + 23)
}

export function maxTimestampOf(buffer: Buffer, at = 0): number {
  return readI64(buffer, at + 35)
}

/** Returns the time of the newest record, as far as the batch tells it: some clients leave a timestamp out. Negative: there is none. */
export function timeOf(buffer: Buffer, at = 0): number {
  return Math.max(readI64(buffer, at + 27), maxTimestampOf(buffer, at))
}

export function recordCountOf(batch: Buffer): number {
  return batch.readInt32BE(57)
}

export function leaderEpochOf(buffer: Buffer, at = 0): number {
  return buffer.readInt32BE(at + 12)
}

export function headerOf(buffer: Buffer, at = 0): BatchHeader {
  const baseOffset = readI64(buffer, at)
  return {
    baseOffset,
    bytes: batchBytes(buffer, at),
    leaderEpoch: leaderEpochOf(buffer, at),
    lastOffset: baseOffset + buffer.readInt32BE(at + 23),
    baseTimestamp: readI64(buffer, at + 27),
    maxTimestamp: maxTimestampOf(buffer, at),
    producerId: readI64(buffer, at + 43),
    producerEpoch: buffer.readInt16BE(at + 51),
    baseSequence: buffer.readInt32BE(at + 53),
    count: buffer.readInt32BE(at + 57),
  }
}

/** Writes into a batch its offset, and the epoch of the leader that took it. */
export function stamp(batch: Buffer, baseOffset: number, leaderEpoch: number): void {
  writeI64(batch, baseOffset, 0)
  batch.writeInt32BE(leaderEpoch, 12)
}

/**
 * Sets the largest timestamp if a client has left it out: a search by time would pass over such a batch. It becomes the time of arrival, since no
 * record is younger.
 */
export function fillMaxTimestamp(batch: Buffer, now: number): void {
  const first = readI64(batch, 27)
  if (maxTimestampOf(batch) < first) setMaxTimestamp(batch, Math.max(now, first))
}

export function setMaxTimestamp(batch: Buffer, timestamp: number): void {
  if (maxTimestampOf(batch) === timestamp) return
  writeI64(batch, timestamp, 35)
  batch.writeUInt32BE(checksumOf(batch), 17)
}

/** Gives all records of a batch the time at which the leader takes it (`LogAppendTime`). Readers find it in the largest timestamp. */
export function stampAppendTime(batch: Buffer, now: number): void {
  batch.writeInt16BE(batch.readInt16BE(CHECKED_FROM) | APPEND_TIME, CHECKED_FROM)
  writeI64(batch, now, 27)
  writeI64(batch, now, 35)
  batch.writeUInt32BE(checksumOf(batch), 17)
}

/** Lets the times of the records count again. */
export function unstampAppendTime(batch: Buffer): void {
  batch.writeInt16BE(batch.readInt16BE(CHECKED_FROM) & ~APPEND_TIME, CHECKED_FROM)
  batch.writeUInt32BE(checksumOf(batch), 17)
}

/** Returns the checksum that a batch should have. */
export function checksumOf(batch: Buffer): number {
  return crc32c(batch.subarray(CHECKED_FROM))
}

/** True if a stamped batch could begin here, as far as its header tells. The buffer must have space for a header. */
export function mayBeBatch(buffer: Buffer, at: number): boolean {
  if (buffer[at + 16] !== BATCH_FORMAT) return false
  const { baseOffset, lastOffset, count } = headerOf(buffer, at)
  return Number.isSafeInteger(baseOffset) && count >= 0 && count <= lastOffset - baseOffset + 1
}

/** True if these bytes are one whole batch without damage. */
export function isSound(batch: Buffer): boolean {
  return (
    batch.length >= BATCH_HEADER_BYTES &&
    batchBytes(batch) === batch.length &&
    batch[16] === BATCH_FORMAT &&
    batch.readUInt32BE(17) === checksumOf(batch)
  )
}

export function codecOf(batch: Buffer): number {
  return batch.readInt16BE(CHECKED_FROM) & 7
}

export function isControl(batch: Buffer): boolean {
  return (batch.readInt16BE(CHECKED_FROM) & CONTROL) !== 0
}

export function isTransactional(batch: Buffer): boolean {
  return (batch.readInt16BE(CHECKED_FROM) & TRANSACTIONAL) !== 0
}

export function hasAppendTime(batch: Buffer): boolean {
  return (batch.readInt16BE(CHECKED_FROM) & APPEND_TIME) !== 0
}

/** Reads a number of 64 bits. It is exact up to 2^53: all offsets, times and producer ids that we give out are smaller. Larger ones become inexact. */
export function readI64(buffer: Buffer, at: number): number {
  return buffer.readInt32BE(at) * 0x1_0000_0000 + buffer.readUInt32BE(at + 4)
}

const I64_END = 2 ** 63

/** Writes the nearest number that 64 bits can hold. Java's `Long.MAX_VALUE` needs this: it is read as 2^63, which is one too many. */
export function writeI64(buffer: Buffer, value: number, at: number): void {
  if (Math.abs(value) >= I64_END) {
    buffer.writeBigInt64BE(value > 0 ? BigInt(I64_END) - 1n : BigInt(-I64_END), at)
    return
  }

  buffer.writeInt32BE(Math.floor(value / 0x1_0000_0000), at)
  buffer.writeUInt32BE(value >>> 0, at + 4)
}
