import { promisify } from 'node:util'
import { constants, gunzip, gzip, zstdCompress, zstdDecompress } from 'node:zlib'
import { snappyBytes } from './codecs/snappy-block.ts'
import { snappyBlocks, XERIAL } from './codecs/snappy-chunks.ts'
import { BATCH_HEADER_BYTES, BATCH_LENGTH_END, checksumOf, codecOf } from './record-batch.ts'

/** Largest size of a decompressed batch. Larger ones are not opened: a few bytes can claim to be very many. */
export const OPEN_BYTES_MAX = 32 * 1024 * 1024
/** Node's default of 16 KiB makes zstd and gzip take two to four times the processor time for batches of a megabyte. */
const PIECE_BYTES = 256 * 1024

/** Functions that decompress, by codec. Each works in a thread of its own. */
const OPEN = new Map<number, (bytes: Buffer, bytesMax: number) => Promise<Buffer>>([
  [1, (bytes, maxOutputLength) => promisify(gunzip)(bytes, { maxOutputLength, chunkSize: PIECE_BYTES })],
  [2, openSnappy],
  [3, openLz4],
  [
    4,
    (bytes, maxOutputLength) => promisify(zstdDecompress)(bytes, { maxOutputLength, chunkSize: PIECE_BYTES }),
  ],
])
const CODEC_BITS = 7

/** Returns the same batch with its records decompressed. Its checksum is not that of these bytes. */
export function decompressed(batch: Buffer): Promise<Buffer> {
  return decompressedUpTo(batch, OPEN_BYTES_MAX)
}

export async function decompressedUpTo(batch: Buffer, bytesMax: number): Promise<Buffer> {
  const codec = codecOf(batch)
  if (codec === 0) return batch
  const open = OPEN.get(codec)
  if (open === undefined) throw new Error(`no client compresses with codec ${codec}`)
  const header = Buffer.from(batch.subarray(0, BATCH_HEADER_BYTES))
  header.writeInt16BE(header.readInt16BE(21) & ~CODEC_BITS, 21)
  return Buffer.concat([header, await open(batch.subarray(BATCH_HEADER_BYTES), bytesMax)])
}

/** Codecs by the names that `compression.type` has for them. */
export const CODECS = { uncompressed: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const

/** Levels of compression. Left out: the codec's own. */
export type Levels = { readonly gzip?: number; readonly zstd?: number }

/** Compresses the records of a batch, in a thread of its own. */
export async function compressed(records: Buffer, codec: number, levels: Levels = {}): Promise<Buffer> {
  switch (codec) {
    case CODECS.gzip:
      return promisify(gzip)(records, { level: levels.gzip ?? -1, chunkSize: PIECE_BYTES })
    case CODECS.snappy:
      return packSnappy(records)
    case CODECS.lz4:
      return (await import('lz4-napi')).compressFrame(records)
    case CODECS.zstd:
      return promisify(zstdCompress)(records, {
        params: { [constants.ZSTD_c_compressionLevel]: levels.zstd ?? 3 },
        chunkSize: PIECE_BYTES,
      })
    default:
      return records
  }
}

/** Returns a batch with the same records and numbers in another codec. `opened`: the batch, {@link decompressed}. */
export async function recompressed(opened: Buffer, codec: number, levels: Levels): Promise<Buffer> {
  const records = await compressed(opened.subarray(BATCH_HEADER_BYTES), codec, levels)
  const batch = Buffer.concat([opened.subarray(0, BATCH_HEADER_BYTES), records])
  batch.writeInt32BE(batch.length - BATCH_LENGTH_END, 8)
  batch.writeInt16BE((batch.readInt16BE(21) & ~CODEC_BITS) | codec, 21)
  batch.writeUInt32BE(checksumOf(batch), 17)
  return batch
}

/** Writes Java's format, which every client reads. */
async function packSnappy(records: Buffer): Promise<Buffer> {
  const { compress } = await import('snappy')
  const starts = Array.from({ length: Math.ceil(records.length / PIECE_BYTES) }, (_, i) => i * PIECE_BYTES)
  const pieces = await Promise.all(starts.map(at => compress(records.subarray(at, at + PIECE_BYTES))))
  const number = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
  return Buffer.concat([
    XERIAL,
    number(1),
    number(1),
    ...pieces.flatMap(piece => [number(piece.length), piece]),
  ])
}

/** Each piece is a job for the threads that also write to the disk. Clients make pieces of 32 KiB, so the largest batch has a quarter of the pieces that it may. */
const XERIAL_PIECE_BYTES = 8 * 1024

async function openSnappy(bytes: Buffer, bytesMax: number): Promise<Buffer> {
  const piecesMax = bytesMax / XERIAL_PIECE_BYTES
  const pieces = snappyBlocks(bytes)
    .take(piecesMax + 1)
    .toArray()
  if (pieces.length > piecesMax)
    throw new Error(`a batch of records has more than ${piecesMax} compressed pieces`)
  checkSize(
    pieces.reduce((sum, piece) => sum + snappyBytes(piece), 0),
    bytesMax,
  )
  // The package is loaded when it is first needed: few nodes open records.
  const { uncompress } = await import('snappy')
  return Buffer.concat(await Promise.all(pieces.map(piece => uncompress(piece) as Promise<Buffer>)))
}

async function openLz4(bytes: Buffer, bytesMax: number): Promise<Buffer> {
  checkSize(lz4BytesMax(bytes), bytesMax)
  const { decompressFrame } = await import('lz4-napi')
  return decompressFrame(bytes)
}

/**
 * Returns the largest size that an LZ4 frame can have when it is decompressed: its blocks, each of the size that the frame allows. A frame is 4 bytes
 * of magic, flags, the size of blocks (bits 4 to 6), maybe the length of the content (flag 3), a checksum; then blocks that begin with their length,
 * up to one of 0.
 */
function lz4BytesMax(frame: Buffer): number {
  const [flags = 0, descriptor = 0] = frame.subarray(4)
  const blockBytes = 2 ** (8 + 2 * ((descriptor >> 4) & 7))
  const checksumBytes = (flags & 0x10) === 0 ? 0 : 4
  let blocks = 0
  for (let at = (flags & 0x08) === 0 ? 7 : 15; at + 4 <= frame.length; blocks++) {
    // The highest bit says that the block is not compressed.
    const length = frame.readUInt32LE(at) & 0x7fffffff
    if (length === 0) break
    at += 4 + length + checksumBytes
  }
  return blocks * blockBytes
}

function checkSize(bytes: number, bytesMax: number): void {
  if (bytes <= bytesMax) return
  throw new Error(`a batch of records would come to ${bytes} bytes; at most ${bytesMax} are opened`)
}
