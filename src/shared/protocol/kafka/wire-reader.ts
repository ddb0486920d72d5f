/** Thrown for bytes that are no message of Kafka's protocol. The sender speaks another protocol, or attacks. */
export class MalformedMessage extends Error {
  override name = 'MalformedMessage'
}

const VARINT_BYTES_MAX = 5

/**
 * Reads the types of Kafka's protocol, big-endian, one after the other. Every length is checked against the bytes that are there before anything is
 * made of it. Throws {@link MalformedMessage}.
 */
export class WireReader {
  readonly #buffer: Buffer
  #at: number
  readonly #end: number

  constructor(buffer: Buffer, at = 0, end = buffer.length) {
    this.#buffer = buffer
    this.#at = at
    this.#end = end
  }

  get remaining(): number {
    return this.#end - this.#at
  }

  i8(): number {
    return this.#buffer.readInt8(this.#take(1))
  }

  i16(): number {
    return this.#buffer.readInt16BE(this.#take(2))
  }

  i32(): number {
    return this.#buffer.readInt32BE(this.#take(4))
  }

  /** Exact up to 2^53: offsets, times and ids that we give out are smaller. */
  i64(): number {
    const at = this.#take(8)
    return this.#buffer.readInt32BE(at) * 0x1_0000_0000 + this.#buffer.readUInt32BE(at + 4)
  }

  f64(): number {
    return this.#buffer.readDoubleBE(this.#take(8))
  }

  varint(): number {
    let value = 0
    for (let i = 0, unit = 1; i < VARINT_BYTES_MAX; i++, unit *= 0x80) {
      const byte = this.#buffer[this.#take(1)]!
      value += (byte & 0x7f) * unit
      if (byte < 0x80) return value
    }
    throw new MalformedMessage('a length has more than five bytes')
  }

  /** Null if `length` is negative. */
  bytes(length: number): Buffer | null {
    if (length < 0) return null
    const at = this.#take(length)
    return this.#buffer.subarray(at, at + length)
  }

  text(length: number): string | null {
    if (length < 0) return null
    const at = this.#take(length)
    return this.#buffer.toString('utf8', at, at + length)
  }

  /** Checks the count of a list. Each item has at least one byte, so no client can make us reserve space for items that it has not sent. */
  count(count: number): number | null {
    if (count < 0) return null
    if (count > this.remaining) throw new MalformedMessage(`a list of ${count} in ${this.remaining} bytes`)
    return count
  }

  #take(length: number): number {
    const at = this.#at
    if (length > this.#end - at)
      throw new MalformedMessage(`${length} bytes expected, ${this.#end - at} left`)
    this.#at = at + length
    return at
  }
}
