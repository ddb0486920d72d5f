import { BlockMemory, outputStart } from './block-memory.ts'

const LITERALS = 0
const NEAR_COPY = 1
const COPY = 2
/** From this length on, the tag of literals says how many bytes their length has. */
const LONGER = 60
const LENGTH_BYTES_MAX = 5

/** Returns the decompressed length of a block. The block begins with it, seven bits in each byte. */
export function snappyBytes(block: Buffer): number {
  let length = 0
  for (let i = 0; i < LENGTH_BYTES_MAX && i < block.length; i++) {
    length += (block[i]! & 0x7f) * 2 ** (7 * i)
    if (block[i]! < 0x80) break
  }
  return length
}

/**
 * Decompresses a block into memory that the next one uses again. Throws if it is corrupt. The caller has judged its
 * {@link snappyBytes}.
 *
 * The length is followed by elements. The two lowest bits of each one's tag say whether it is literals, or a copy with a
 * distance of 11, 16 or 32 bits. The other bits are its length.
 */
export function snappyBlock(block: Buffer): Buffer {
  const space = snappyBytes(block)
  const memory = BlockMemory.with(block, space)
  const { bytes, view } = memory
  const end = block.length
  const start = outputStart(block)
  let at = block.findIndex(byte => byte < 0x80) + 1
  let to = start
  if (at === 0 || at > LENGTH_BYTES_MAX) throw new Error('a block does not begin with its length')
  while (at < end) {
    const tag = bytes[at++]!
    const kind = tag & 3
    let length = (tag >> 2) + 1
    let from = at
    if (kind === LITERALS) {
      if (length > LONGER) {
        from += length - LONGER
        length = bytes.readUIntLE(at, from - at) + 1
      }
      at = from + length
    } else {
      if (kind === NEAR_COPY) length = ((tag >> 2) & 7) + 4
      const distance =
        kind === NEAR_COPY
          ? ((tag >> 5) << 8) | bytes[at]!
          : kind === COPY
            ? view.getUint16(at, true)
            : view.getUint32(at, true)
      if (distance === 0 || distance > to - start)
        throw new Error('a block refers to bytes that it does not have')
      at += 1 << (kind - 1)
      from = to - distance
    }
    if (at > end || to + length > start + space)
      throw new Error('a block ends too early, or has more bytes than it declares')
    memory.copy(from, to, length)
    to += length
  }
  if (to < start + space) throw new Error(`a block declares ${space} bytes, and has ${to - start}`)
  return bytes.subarray(start, to)
}
