import { DmqError } from 'dmq-wire/base/errors'
import { sizeText } from '../base/size-text.ts'
import { AvroSchema } from './avro/avro-schema.ts'
import { outlineOf } from './outline.ts'
import { parseSchema } from './parse-schema.ts'
import { parsedBytes } from './parsed-bytes.ts'
import { ProtobufSchema } from './protobuf/protobuf-schema.ts'
import { type Path, Quantities, type Quantity } from './quantities.ts'
import {
  FAULTS_MAX,
  invalidSchema,
  isDescriptor,
  lengthOf,
  mismatch,
  type Schema,
  type SchemaSource,
  type Sides,
} from './schema.ts'

/** Of a schema as it is, and normalized. */
export type Both<T> = { readonly plain: T; readonly normalized: T }
/** `resolved`: that of an Avro schema with the types of its references written out. */
export type Identity = Both<string> & { readonly resolved?: string | undefined }
export type Spellings = {
  readonly text: Both<string>
  readonly identity: Identity
  readonly outline: string
  readonly flaws: readonly string[]
}
export type Outcome<T> = { readonly value: T } | { readonly fault: string }
/** `quantities`: by the position of the path that was asked for. */
export type DecodedJson = { readonly json: string; readonly quantities: readonly (Quantity | undefined)[] }

/** A parsed schema takes up to 60 bytes for each character. The cache may fill a quarter of the heap. */
const HEAP_BYTES_PER_CACHED_CHARACTER = 4 * 60
/** The heap of the code and of Protobuf's own files. */
const CODE_BYTES = 12 * 1024 * 1024
/** Shorter schemas fit every heap, and are not measured. */
const MEASURED_LENGTH_MIN = 32 * 1024
const DECODED_LENGTH_MAX = 2 * 1024 * 1024

/** All work on schemas, with plain values for arguments and results, so that it can run in a thread. */
export class Formats {
  /** The one that was used last comes last. */
  readonly #parsed = new Map<string, Schema>()
  #heapBytes = 256 * 1024 * 1024
  #cachedLength = 0

  limitHeap(bytes: number): void {
    this.#heapBytes = bytes
  }

  spellings(source: SchemaSource): Spellings {
    const schema = this.#schemaOf(source)
    const text = { plain: schema.text(false), normalized: schema.text(true) }
    const flaws = schema.flaws().slice(0, FAULTS_MAX)
    return { text, identity: identityOf(schema, source), outline: outlineOf(source.type, text.plain), flaws }
  }

  /** Null: the schema does not parse. */
  identities(sources: readonly SchemaSource[]): (Identity | null)[] {
    return sources.map(source => orNull(() => identityOf(this.#schemaOf(source), source)))
  }

  /** Null: the schema does not parse. Only a descriptor needs its imports. */
  outlines(sources: readonly SchemaSource[]): (string | null)[] {
    return sources.map(source => {
      const isFile = source.type !== 'PROTOBUF' || !isDescriptor(source.text)
      return orNull(() => outlineOf(source.type, isFile ? source.text : this.#schemaOf(source).text(false)))
    })
  }

  incompatibilities(reader: SchemaSource, writer: SchemaSource, sides: Sides): string[] {
    if (reader.type !== writer.type)
      return [`${sides.reader} is ${reader.type}, and ${sides.writer} is ${writer.type}`]
    this.#requireCapacity([reader, writer])
    const compared = attempt(() => {
      const ours = this.#schemaOf(reader)
      const theirs = this.#schemaOf(writer)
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

  /** Returns an Avro schema with the types of its references written out, and others as they are. */
  resolved(source: SchemaSource): string {
    const schema = this.#schemaOf(source)
    return schema instanceof AvroSchema ? shallow(() => schema.resolved(false), invalidSchema) : source.text
  }

  /** Decodes the first payloads: as many as make a bounded amount of JSON, and at least one. */
  decode(
    source: SchemaSource,
    payloads: readonly Uint8Array[],
    paths: readonly Path[] = [],
  ): Outcome<DecodedJson>[] {
    const schema = this.#schemaOf(source)
    const decoded: Outcome<DecodedJson>[] = []
    let length = 0
    for (const payload of payloads) {
      const quantities = new Quantities(paths)
      const outcome = attempt(() => ({
        json: shallow(() => schema.decode(payload, quantities), mismatch),
        quantities: quantities.found,
      }))
      decoded.push(outcome)
      // One that fails may have cost as much as the longest. A call that runs out of time fails all of its payloads.
      length += 'value' in outcome ? outcome.value.json.length : DECODED_LENGTH_MAX / 4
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

  /** A thread that runs out of heap is ended, and its process does not get all of that memory back. So hopeless work is not begun. */
  #requireCapacity(sources: readonly SchemaSource[]): void {
    const measured = sources.filter(source => lengthOf(source) >= MEASURED_LENGTH_MIN)
    const bytes = measured.reduce((sum, source) => sum + parsedBytes(source), CODE_BYTES)
    if (bytes > this.#heapBytes)
      throw new DmqError(
        'SCHEMA_TOO_COMPLEX',
        `the work on this schema needs at least ${sizeText(bytes)}, and this node has ${sizeText(this.#heapBytes)} for it; raise --memory, or split the schema`,
      )
  }

  #schemaOf(source: SchemaSource): Schema {
    const key = JSON.stringify(source)
    const known = this.#parsed.get(key)
    if (known === undefined) this.#requireCapacity([source])
    if (this.#parsed.delete(key)) this.#cachedLength -= key.length
    // The space is made first, since parsing takes more memory than its result. One schema is kept however long it is.
    for (const oldest of this.#parsed.keys()) {
      if (this.#cachedLength + key.length <= this.#heapBytes / HEAP_BYTES_PER_CACHED_CHARACTER) break
      this.#parsed.delete(oldest)
      this.#cachedLength -= oldest.length
    }
    const schema = known ?? shallow(() => parseSchema(source), invalidSchema)
    this.#parsed.set(key, schema)
    this.#cachedLength += key.length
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

function identityOf(schema: Schema, { imports }: SchemaSource): Identity {
  const isResolvable = schema instanceof AvroSchema && imports.length > 0
  return {
    plain: schema.identity(false),
    normalized: schema.identity(true),
    resolved: isResolvable ? shallow(() => schema.resolved(true), invalidSchema) : undefined,
  }
}

function orNull<T>(work: () => T): T | null {
  const outcome = attempt(work)
  return 'value' in outcome ? outcome.value : null
}

function attempt<T>(work: () => T): Outcome<T> {
  try {
    return { value: work() }
  } catch (error) {
    if (error instanceof DmqError) return { fault: error.message }
    throw error
  }
}
