import type { Producer, ProducerBatch } from './producer-table.ts'
import { BATCHES_KEPT } from './producer-table.ts'

/**
 * Producers as a checkpoint has them, one after the other. Little-endian.
 *
 * ```
 *  0  f64  id
 *  8  u8   number of batches; 0xFF: the producer is forgotten, and nothing follows
 *  9  u8   1: there is a coordinator's epoch
 * 10  i16  epoch
 * 12  i32  coordinator's epoch
 * 16  f64  time
 * 24       batches, 16 bytes each: i32 first sequence, i32 last sequence, f64 base offset
 * ```
 */
const GONE_BYTES = 9
const HEAD_BYTES = 24
const BATCH_BYTES = 16
const GONE = 0xff
const CHUNK_BYTES = 64 * 1024

/** A number stands for the producer with this id, which is forgotten. */
export type ProducerChange = Producer | number

/** Shared by all calls, which never wait. */
const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)

export function packProducers(changes: Iterable<ProducerChange>): Buffer[] {
  const chunks: Buffer[] = []
  let at = 0
  for (const change of changes) {
    if (at + HEAD_BYTES + BATCHES_KEPT * BATCH_BYTES > CHUNK_BYTES) {
      chunks.push(Buffer.from(chunk.subarray(0, at)))
      at = 0
    }
    at =
      typeof change === 'number' ? chunk.writeUInt8(GONE, chunk.writeDoubleLE(change, at)) : pack(change, at)
  }
  return at === 0 ? chunks : [...chunks, Buffer.from(chunk.subarray(0, at))]
}

function pack({ id, epoch, time, batches, coordinatorEpoch }: Producer, from: number): number {
  let at = chunk.writeDoubleLE(id, from)
  at = chunk.writeUInt8(batches.length, at)
  at = chunk.writeUInt8(Number(coordinatorEpoch !== undefined), at)
  at = chunk.writeInt16LE(epoch, at)
  at = chunk.writeInt32LE(coordinatorEpoch ?? 0, at)
  at = chunk.writeDoubleLE(time, at)
  for (const { firstSequence, lastSequence, baseOffset } of batches) {
    at = chunk.writeInt32LE(firstSequence, at)
    at = chunk.writeInt32LE(lastSequence, at)
    at = chunk.writeDoubleLE(baseOffset, at)
  }
  return at
}

export function* unpackProducers(chunks: readonly Buffer[]): Generator<ProducerChange> {
  for (const bytes of chunks)
    for (let at = 0; at < bytes.length;) {
      const count = bytes[at + 8]!
      yield count === GONE ? bytes.readDoubleLE(at) : unpack(bytes, at, count)
      at += count === GONE ? GONE_BYTES : HEAD_BYTES + count * BATCH_BYTES
    }
}

function unpack(bytes: Buffer, at: number, count: number): Producer {
  const batches: ProducerBatch[] = []
  for (let row = at + HEAD_BYTES; batches.length < count; row += BATCH_BYTES)
    batches.push({
      firstSequence: bytes.readInt32LE(row),
      lastSequence: bytes.readInt32LE(row + 4),
      baseOffset: bytes.readDoubleLE(row + 8),
    })
  const producer = {
    id: bytes.readDoubleLE(at),
    epoch: bytes.readInt16LE(at + 10),
    time: bytes.readDoubleLE(at + 16),
    batches,
  }
  return bytes[at + 9] === 0 ? producer : { ...producer, coordinatorEpoch: bytes.readInt32LE(at + 12) }
}
