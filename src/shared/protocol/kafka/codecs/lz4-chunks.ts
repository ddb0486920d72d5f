import type { Chunk } from './chunks.ts'
import { lz4Block } from './lz4-block.ts'
import { Xxh32, xxh32 } from './xxh32.ts'

/**
 * An LZ4 frame. All numbers are little-endian.
 *
 * ```
 * u32  magic
 * u8   flags: version 1 (bits 6 and 7), independent blocks (5), block checksums (4), content size (3), content checksum (2)
 * u8   largest block (bits 4 to 6): 64 KiB, 256 KiB, 1 MiB or 4 MiB
 * u64  content size, if flagged
 * u8   second byte of the checksum of the fields from the flags on
 *      blocks: u32 length, whose highest bit means "not compressed"; the bytes; u32 checksum, if flagged
 * u32  0
 * u32  content checksum, if flagged
 * ```
 */
const MAGIC = 0x184d2204
const VERSION_1 = 0x40
const INDEPENDENT_BLOCKS = 0x20
const BLOCK_CHECKSUMS = 0x10
const CONTENT_SIZE = 0x08
const CONTENT_CHECKSUM = 0x04
const OTHER_FLAGS = 0xc3
const NOT_COMPRESSED = 0x8000_0000

/** Takes the frames that every Kafka client reads: Java's refuses blocks that depend on each other. */
export function* lz4Chunks(frame: Buffer): Generator<Chunk, void> {
  let at = 0
  const take = (count: number): Buffer => {
    if (at + count > frame.length) throw new Error('the frame ends too early')
    at += count
    return frame.subarray(at - count, at)
  }

  if (take(4).readUInt32LE() !== MAGIC) throw new Error('it is not LZ4 frame')
  const [flags, sizes] = take(2) as unknown as [number, number]
  if ((flags & OTHER_FLAGS) !== VERSION_1 || (sizes & 0xcf) !== 0x40)
    throw new Error('the frame has an unknown version, or unknown flags')
  if ((flags & INDEPENDENT_BLOCKS) === 0) throw new Error("Kafka's clients do not read linked blocks")
  const declared = (flags & CONTENT_SIZE) === 0 ? null : Number(take(8).readBigUInt64LE())
  if (((xxh32(frame.subarray(4, at)) >>> 8) & 0xff) !== take(1)[0])
    throw new Error("the frame's header fails its checksum")

  const blockBytesMax = 2 ** (8 + 2 * (sizes >> 4))
  const content = (flags & CONTENT_CHECKSUM) === 0 ? null : new Xxh32()
  let total = 0
  for (let head = take(4).readUInt32LE(); head !== 0; head = take(4).readUInt32LE()) {
    const block = take(head % NOT_COMPRESSED)
    if (block.length > blockBytesMax) throw new Error('a block is larger than its frame allows')
    if ((flags & BLOCK_CHECKSUMS) !== 0 && xxh32(block) !== take(4).readUInt32LE())
      throw new Error('a block fails its checksum')
    const bytes = head >= NOT_COMPRESSED ? block : lz4Block(block, blockBytesMax)
    content?.update(bytes)
    total += bytes.length
    yield bytes
  }

  if (content !== null && content.digest() !== take(4).readUInt32LE())
    throw new Error('the content fails its checksum')
  if (declared !== null && declared !== total)
    throw new Error(`the frame declares ${declared} bytes, and has ${total}`)
  if (at < frame.length) throw new Error(`${frame.length - at} bytes follow the compressed data`)
}
