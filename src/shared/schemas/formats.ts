import { DmqError } from '../base/errors.ts'
import { parseSchema } from './parse-schema.ts'
import { ProtobufSchema } from './protobuf/protobuf-schema.ts'
import { invalidSchema, lengthOf, mismatch, type Schema, type SchemaSource, type Sides } from './schema.ts'

/** Of a schema as it is, and normalized. */
export type Both<T> = { readonly plain: T; readonly normalized: T }
export type Spellings = { readonly text: Both<string>; readonly identity: Both<string> }
export type Outcome<T> = { readonly value: T } | { readonly fault: string }

/** Characters of the sources whose parsed schemas are kept. */
const CACHED_LENGTH_MAX = 2 * 1024 * 1024
const DECODED_LENGTH_MAX = 2 * 1024 * 1024

/** All work on schemas, with plain values for arguments and results, so that it can run in a thread. */
export class Formats {
  /** The one that was used last comes last. */
  readonly #parsed = new Map<string, Schema>()
  #cachedLength = 0

  spellings(source: SchemaSource): Spellings {
    const schema = this.#schemaOf(source)
    return {
      text: { plain: schema.text(false), normalized: schema.text(true) },
      identity: { plain: schema.identity(false), normalized: schema.identity(true) },
    }
  }

  /** Null: the schema does not parse. */
  identities(sources: readonly SchemaSource[]): (Both<string> | null)[] {
    return sources
      .map(source => attempt(() => this.spellings(source).identity))
      .map(outcome => ('value' in outcome ? outcome.value : null))
  }

  incompatibilities(reader: SchemaSource, writer: SchemaSource, sides: Sides): string[] {
    if (reader.type !== writer.type)
      return [`${sides.reader} is ${reader.type}, and ${sides.writer} is ${writer.type}`]
    const compared = attempt(() => {
      const [ours, theirs] = [this.#schemaOf(reader), this.#schemaOf(writer)]
      return shallow(() => ours.incompatibilities(theirs, sides), invalidSchema)
    })
    return 'value' in compared
      ? compared.value
      : [`${sides.reader} and ${sides.writer} cannot be compared: ${compared.fault}`]
  }

  /** Returns a Protobuf schema as its descriptor in base64, and others as they are. */
  serialized(source: SchemaSource): string {
    const schema = this.#schemaOf(source)
    return schema instanceof ProtobufSchema ? schema.serialized : source.text
  }

  /** Decodes the first payloads: as many as make a bounded amount of JSON, and at least one. */
  decode(source: SchemaSource, payloads: readonly Uint8Array[]): Outcome<string>[] {
    const schema = this.#schemaOf(source)
    const decoded: Outcome<string>[] = []
    let length = 0
    for (const payload of payloads) {
      const outcome = attempt(() => shallow(() => schema.decode(payload), mismatch))
      decoded.push(outcome)
      // One that fails may have cost as much as the longest. A call that runs out of time fails all of its payloads.
      length += 'value' in outcome ? outcome.value.length : DECODED_LENGTH_MAX / 4
      if (length >= DECODED_LENGTH_MAX) break
    }
    return decoded
  }

  encode(source: SchemaSource, texts: readonly string[], message?: string): Outcome<Uint8Array>[] {
    const schema = this.#schemaOf(source)
    // A small buffer is a view of a large one, and all of that would be copied to the other thread.
    return texts.map(json =>
      attempt(() => shallow(() => new Uint8Array(schema.encode(json, message)), mismatch)),
    )
  }

  #schemaOf(source: SchemaSource): Schema {
    const parse = (): Schema => shallow(() => parseSchema(source), invalidSchema)
    if (lengthOf(source) > CACHED_LENGTH_MAX) return parse()
    const key = JSON.stringify(source)
    const schema = this.#parsed.get(key) ?? parse()
    if (!this.#parsed.delete(key)) this.#cachedLength += key.length
    for (const oldest of this.#parsed.keys()) {
      if (this.#cachedLength <= CACHED_LENGTH_MAX) break
      this.#parsed.delete(oldest)
      this.#cachedLength -= oldest.length
    }
    this.#parsed.set(key, schema)
    return schema
  }
}

/** {@link Formats} at some other place. A call that passes a limit of time or memory rejects with `SCHEMA_TOO_COMPLEX`. */
export type FormatCalls = {
  call<Name extends keyof Formats>(
    name: Name,
    ...args: Parameters<Formats[Name]>
  ): Promise<ReturnType<Formats[Name]>>
}

/** Names and `$ref`s can nest without a bracket, so no parser sees their depth. A pattern may be none of JavaScript's. */
function shallow<T>(work: () => T, fail: (message: string) => Error): T {
  try {
    return work()
  } catch (error) {
    if (error instanceof RangeError) throw fail('its types are nested too deeply')
    throw error instanceof SyntaxError
      ? fail(`a pattern of the schema cannot be used: ${error.message}`)
      : error
  }
}

function attempt<T>(work: () => T): Outcome<T> {
  try {
    return { value: work() }
  } catch (error) {
    if (error instanceof DmqError) return { fault: error.message }
    throw error
  }
}
