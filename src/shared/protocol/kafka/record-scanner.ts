/** What a scan learns of a record. `bytes`: its length in the batch. The deltas count from the batch's base offset and first timestamp. */
export type RecordVisitor = (
  index: number,
  offsetDelta: number,
  timestampDelta: number,
  hasKey: boolean,
  bytes: number,
) => void

/** The bytes are no records, or not as many as their batch declares. */
export class MalformedRecords extends Error {}

// The fields of a record, in their order. All but the attributes are zigzag varints; key, value and the parts of a header are lengths.
const LENGTH = 0
const TIMESTAMP = 1
const OFFSET = 2
const KEY = 3
const VALUE = 4
const HEADER_COUNT = 5
const HEADER_NAME = 6
const HEADER_VALUE = 7
/** All fields are read, and the last one's bytes may still have to pass. */
const END = 8

const VARINT_UNIT_MAX = 0x80 ** 4
const VARLONG_UNIT_MAX = 0x80 ** 9
const ATTRIBUTES_BYTES = 1

/**
 * Checks the structure of a batch's records as Kafka's brokers and consumers read them. The bytes may come in chunks that end
 * anywhere. It keeps none of them, and passes over keys and values without a look.
 */
export class RecordScanner {
  /** The records that were complete so far. */
  count = 0
  readonly #declared: number
  readonly #visit: RecordVisitor
  #field = LENGTH
  /** A varint that a chunk has cut: its value so far, and the weight of its next byte. */
  #varint = 0
  #unit = 1
  /** Bytes to pass before the next field. */
  #skip = 0
  /** Bytes of all earlier chunks. */
  #before = 0
  #recordBytes = 0
  #recordEnd = 0
  #timestampDelta = 0
  #offsetDelta = 0
  #hasKey = false
  #headersLeft = 0

  constructor(declared: number, visit: RecordVisitor) {
    this.#declared = declared
    this.#visit = visit
  }

  /** Throws {@link MalformedRecords}. */
  push(chunk: Buffer): void {
    const { length } = chunk
    let at = this.#skip
    let varint = this.#varint
    let unit = this.#unit
    while (at <= length) {
      if (this.#field === END) this.#endRecord(this.#before + at)
      if (at === length) break
      const byte = chunk[at++]!
      varint += (byte & 0x7f) * unit
      if (byte < 0x80) {
        at += this.#take(varint % 2 === 0 ? varint / 2 : -(varint + 1) / 2, this.#before + at)
        varint = 0
        unit = 1
      } else if (unit === (this.#field === TIMESTAMP ? VARLONG_UNIT_MAX : VARINT_UNIT_MAX))
        throw this.#malformed('has a number that is too long')
      else unit *= 0x80
    }
    this.#skip = at - length
    this.#before += length
    this.#varint = varint
    this.#unit = unit
  }

  /** To be called after the last chunk. Throws {@link MalformedRecords}. */
  end(): void {
    if (this.#field !== LENGTH || this.#unit > 1)
      throw this.count < this.#declared ? this.#malformed('is cut short') : this.#surplus()
    if (this.count < this.#declared)
      throw new MalformedRecords(`the batch declares ${this.#declared} records, and has ${this.count}`)
  }

  /** Takes the value of the field that ends at `position`. Returns the number of bytes to pass. */
  #take(value: number, position: number): number {
    switch (this.#field++) {
      case LENGTH:
        if (this.count >= this.#declared) throw this.#surplus()
        if (value <= 0) throw this.#malformed(`has the length ${value}`)
        this.#recordBytes = value
        this.#recordEnd = position + value
        return ATTRIBUTES_BYTES
      case TIMESTAMP:
        this.#timestampDelta = value
        return 0
      case OFFSET:
        this.#offsetDelta = value
        return 0
      case KEY:
        this.#hasKey = value >= 0
        break
      case VALUE:
        break
      case HEADER_COUNT:
        if (value < 0) throw this.#malformed(`has ${value} headers`)
        this.#headersLeft = value
        if (value === 0) this.#field = END
        return 0
      case HEADER_NAME:
        if (value < 0) throw this.#malformed('has a header without a name')
        break
      case HEADER_VALUE:
        if (--this.#headersLeft > 0) this.#field = HEADER_NAME
    }
    const bytes = Math.max(value, 0)
    if (position + bytes > this.#recordEnd) throw this.#wrongLength()
    return bytes
  }

  #endRecord(position: number): void {
    if (position !== this.#recordEnd) throw this.#wrongLength()
    this.#field = LENGTH
    this.#visit(this.count++, this.#offsetDelta, this.#timestampDelta, this.#hasKey, this.#recordBytes)
  }

  #wrongLength(): MalformedRecords {
    return this.#malformed(`declares ${this.#recordBytes} bytes, and its fields have another length`)
  }

  #surplus(): MalformedRecords {
    return new MalformedRecords(`the batch declares ${this.#declared} records, and more bytes follow them`)
  }

  #malformed(what: string): MalformedRecords {
    return new MalformedRecords(`record ${this.count} of the batch ${what}`)
  }
}
