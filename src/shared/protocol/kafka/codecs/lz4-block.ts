import { BlockMemory, outputStart } from './block-memory.ts'

/** One byte of a block stands for at most so many. */
const RATIO_MAX = 255
const LONGER = 15
const MATCH_BYTES_MIN = 4
/** A distance, and a last sequence of five literals. The library of Kafka's clients refuses a match with less behind it. */
const AFTER_LITERALS_MIN = 8

/**
 * Decompresses a block into memory that the next one uses again. Throws if it is corrupt, or comes to more than `bytesMax`.
 *
 * A block is sequences. Each has a token, literals, the distance of a match in two bytes, and more bytes of the match's
 * length. The token has four bits for each length; after 15, bytes are added up to the first below 255. The last sequence
 * ends with its literals.
 */
export function lz4Block(block: Buffer, bytesMax: number): Buffer {
  const space = Math.min(bytesMax, RATIO_MAX * block.length)
  const memory = BlockMemory.with(block, space)
  const { bytes, view } = memory
  const end = block.length
  const start = outputStart(block)
  for (let at = 0, to = start; at < end;) {
    const token = bytes[at++]!
    let literals = token >> 4
    if (literals === LONGER)
      do literals += bytes[at]!
      while (bytes[at++] === 255 && at < end)
    if (at + literals > end || to + literals > start + space) break
    memory.copy(at, to, literals)
    at += literals
    to += literals
    if (at === end) return bytes.subarray(start, to)
    if (at + AFTER_LITERALS_MIN > end) break

    const distance = view.getUint16(at, true)
    at += 2
    let length = (token & LONGER) + MATCH_BYTES_MIN
    if (length === LONGER + MATCH_BYTES_MIN)
      do length += bytes[at]!
      while (bytes[at++] === 255 && at < end)
    if (distance === 0 || distance > to - start || to + length > start + space) break
    memory.copy(to - distance, to, length)
    to += length
  }
  throw new Error('a block is corrupt, or larger than its frame allows')
}
