import { byVersion, type Codec, type Fields, type Message } from './fields.ts'
import { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

/** A change of one job fits. */
const USUAL_BYTES = 256

/** A key or a value in an internal topic: it begins with its version. */
export class Versioned<F extends Fields> {
  readonly #codec: (version: number) => Codec<Message<F>>

  /** `flexible`: the first flexible version. */
  constructor(fields: F, flexible = Number.POSITIVE_INFINITY) {
    this.#codec = byVersion(fields, flexible)
  }

  read(bytes: Buffer): Message<F> {
    const reader = new WireReader(bytes)
    return this.#codec(reader.i16()).read(reader)
  }

  write(version: number, message: Message<F>): Buffer {
    const writer = new WireWriter(USUAL_BYTES)
    writer.i16(version)
    this.#codec(version).write(writer, message)
    const pieces = writer.finish()
    return pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces)
  }
}
