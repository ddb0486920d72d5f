import type { Piece } from '../../base/file-range.ts'
import { FileRange } from '../../base/file-range.ts'
import { writeI64 } from './record-batch.ts'

/**
 * Writes the types of Kafka's protocol, big-endian, one after the other. Long byte strings are not copied: a message is a list of buffers that are
 * sent together.
 */
export class WireWriter {
  readonly #parts: Piece[] = []
  #buffer: Buffer
  #at = 0
  /** Bytes of the parts that are complete. */
  #before = 0

  constructor(capacity = 512) {
    this.#buffer = Buffer.allocUnsafe(capacity)
  }

  get length(): number {
    return this.#before + this.#at
  }

  i8(value: number): void {
    this.#reserve(1)
    this.#buffer.writeInt8(value, this.#at)
    this.#at += 1
  }

  i16(value: number): void {
    this.#reserve(2)
    this.#buffer.writeInt16BE(value, this.#at)
    this.#at += 2
  }

  i32(value: number): void {
    this.#reserve(4)
    this.#buffer.writeInt32BE(value, this.#at)
    this.#at += 4
  }

  i64(value: number): void {
    this.#reserve(8)
    writeI64(this.#buffer, value, this.#at)
    this.#at += 8
  }

  f64(value: number): void {
    this.#reserve(8)
    this.#at = this.#buffer.writeDoubleBE(value, this.#at)
  }

  varint(value: number): void {
    this.#reserve(5)
    let rest = value
    while (rest >= 0x80) {
      this.#buffer[this.#at++] = (rest & 0x7f) | 0x80
      rest >>>= 7
    }
    this.#buffer[this.#at++] = rest
  }

  text(value: string): void {
    const length = Buffer.byteLength(value)
    this.#reserve(length)
    this.#at += this.#buffer.write(value, this.#at)
  }

  /** These bytes must not change before the message is sent. */
  bytes(value: Buffer): void {
    if (value.length <= COPIED_BYTES_MAX) {
      this.#reserve(value.length)
      this.#at += value.copy(this.#buffer, this.#at)
      return
    }
    this.#attach(value)
  }

  /** Writes pieces without a copy. Those that lie side by side in memory become one. */
  pieces(all: readonly Piece[]): void {
    for (let i = 0; i < all.length;) {
      const first = all[i++]!
      if (first instanceof FileRange) {
        this.#attach(first)
        continue
      }
      let { length } = first
      while (i < all.length && beginsAt(all[i]!, first, length)) length += all[i++]!.length
      this.bytes(length === first.length ? first : Buffer.from(first.buffer, first.byteOffset, length))
    }
  }

  #attach(value: Piece): void {
    if (this.#at > 0) this.#parts.push(this.#buffer.subarray(0, this.#at))
    this.#parts.push(value)
    this.#before += this.#at + value.length
    this.#buffer = this.#buffer.subarray(this.#at)
    this.#at = 0
  }

  /** Returns a writer for content that must be measured before it is written here. */
  fork(): WireWriter {
    return new WireWriter(64)
  }

  /** For a message without ranges of files. */
  finish(): Buffer[] {
    return this.finishPieces() as Buffer[]
  }

  finishPieces(): Piece[] {
    return [...this.#parts, this.#buffer.subarray(0, this.#at)]
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return
    const larger = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, this.#at + bytes, MORE_BYTES))
    this.#buffer.copy(larger, 0, 0, this.#at)
    this.#buffer = larger
  }
}

/** Shorter byte strings are cheaper to copy than to send as pieces of their own. */
const COPIED_BYTES_MAX = 1_024
const MORE_BYTES = 512

/** True if a piece begins so many bytes behind the beginning of `first`. */
function beginsAt(piece: Piece, first: Buffer, bytes: number): boolean {
  return (
    Buffer.isBuffer(piece) && piece.byteOffset === first.byteOffset + bytes && piece.buffer === first.buffer
  )
}
