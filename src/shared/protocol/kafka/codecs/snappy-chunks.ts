import type { Chunk } from './chunks.ts'
import { snappyBlock, snappyBytes } from './snappy-block.ts'

/** Start of the format that Java's clients write: this magic, two versions, and then blocks that each begin with their length. */
export const XERIAL = Buffer.from([0x82, ...Buffer.from('SNAPPY'), 0])
const XERIAL_BYTES = 16
/** Three bytes of a block stand for at most 64. */
const RATIO_MAX = 22
/** A block cannot be decompressed in parts, and librdkafka makes one of a whole batch. Larger ones go to another thread. */
const IN_LOOP_BYTES_MAX = 2 * 1024 * 1024

export function* snappyChunks(compressed: Buffer): Generator<Chunk, void> {
  for (const block of snappyBlocks(compressed)) {
    const bytes = snappyBytes(block)
    if (bytes > RATIO_MAX * block.length)
      throw new Error(`a block of ${block.length} bytes declares ${bytes}`)
    yield bytes > IN_LOOP_BYTES_MAX
      ? async () => (await import('snappy')).uncompress(block) as Promise<Buffer>
      : snappyBlock(block)
  }
}

/** Yields the blocks of Java's format, or else the one that the bytes are. */
export function* snappyBlocks(bytes: Buffer): Generator<Buffer, void> {
  if (!bytes.subarray(0, XERIAL.length).equals(XERIAL)) return yield bytes
  for (let at = XERIAL_BYTES; at < bytes.length;) {
    const end = at + 4 + (at + 4 > bytes.length ? 0 : bytes.readUInt32BE(at))
    if (end > bytes.length) throw new Error('a block ends too early')
    yield bytes.subarray(at + 4, end)
    at = end
  }
}
