import { MalformedMessage, type WireReader } from './wire-reader.ts'
import type { WireWriter } from './wire-writer.ts'

/**
 * The messages of Kafka's protocol as tables of fields, each with the versions that have it. The fields of a version are worked out once, when it is
 * first used. After that, reading and writing need not look at versions.
 *
 * ```ts
 * struct({ name: text.nullable(12), topicId: uuid.since(10), partitions: list(struct({ … })) })
 * ```
 *
 * A field that a version lacks is read as its default, and not written. From its first *flexible* version on, a message has short lengths, and space
 * for tagged fields after each struct.
 */
export type Codec<T> = { read(reader: WireReader): T; write(writer: WireWriter, value: T): void }

type Shape = { readonly version: number; readonly flexible: boolean; readonly nullable: boolean }
type Make<T> = (shape: Shape) => Codec<T>

/** The fields inside a list, a struct, or a struct that may be missing, or the words of {@link oneOf}. */
type Parts = {
  readonly item?: Fields[string]
  readonly fields?: Fields
  readonly present?: Fields[string]
  readonly words?: readonly string[]
}

export class Field<T> {
  readonly make: Make<T>
  readonly initial: T
  readonly from: number
  readonly to: number
  readonly nullFrom: number
  /** The number of a tagged field, which is sent only if it differs from its default. */
  readonly tag: number | null
  readonly parts: Parts

  constructor(make: Make<T>, initial: T, rest: Partial<Omit<Field<T>, 'make' | 'initial'>> = {}) {
    this.make = make
    this.initial = initial
    this.from = rest.from ?? 0
    this.to = rest.to ?? Number.POSITIVE_INFINITY
    this.nullFrom = rest.nullFrom ?? Number.POSITIVE_INFINITY
    this.tag = rest.tag ?? null
    this.parts = rest.parts ?? {}
  }

  madeOf(parts: Parts): Field<T> {
    return new Field(this.make, this.initial, { ...this, parts })
  }

  since(from: number): Field<T> {
    return new Field(this.make, this.initial, { ...this, from })
  }

  until(to: number): Field<T> {
    return new Field(this.make, this.initial, { ...this, to })
  }

  /** Null is allowed from this version on. */
  nullable(nullFrom = 0): Field<T | null> {
    return new Field<T | null>(this.make as unknown as Make<T | null>, this.initial, { ...this, nullFrom })
  }

  or(initial: T): Field<T> {
    return new Field(this.make, initial, this)
  }

  /** Lets writers leave the field out. It then has its default. */
  omissible(): Field<T | undefined> {
    return this as Field<T | undefined>
  }

  tagged(tag: number, from: number): Field<T> {
    return new Field(this.make, this.initial, { ...this, tag, from })
  }

  /** Compiles code, so keep the result. */
  codec(version: number, flexible: boolean): Codec<T> {
    return this.make({ version, flexible, nullable: version >= this.nullFrom })
  }
}

// biome-ignore lint/suspicious/noExplicitAny: each field has a type of its own.
export type Fields = Readonly<Record<string, Field<any>>>
type ValueOf<F> = F extends Field<infer T> ? T : never
type Omissible<F extends Fields> = { [K in keyof F]: undefined extends ValueOf<F[K]> ? K : never }[keyof F]
export type Message<F extends Fields> = { -readonly [K in Exclude<keyof F, Omissible<F>>]: ValueOf<F[K]> } & {
  -readonly [K in Omissible<F>]?: ValueOf<F[K]>
}

const number = (read: (reader: WireReader) => number, write: (writer: WireWriter, value: number) => void) =>
  new Field<number>(() => ({ read, write }), 0)

export const i8 = number(
  reader => reader.i8(),
  (writer, value) => writer.i8(value),
)
export const i16 = number(
  reader => reader.i16(),
  (writer, value) => writer.i16(value),
)
export const u16 = number(
  reader => reader.i16() & 0xffff,
  (writer, value) => writer.i16((value << 16) >> 16),
)
export const i32 = number(
  reader => reader.i32(),
  (writer, value) => writer.i32(value),
)
export const i64 = number(
  reader => reader.i64(),
  (writer, value) => writer.i64(value),
)
/** A number of 64 bits that a client chooses and must get back as it was. It is a `bigint` only beyond 2^53. */
export const exactI64 = new Field<number | bigint>(
  () => ({
    read(reader) {
      const exact = (BigInt(reader.i32()) << 32n) | BigInt(reader.i32() >>> 0)
      return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact
    },
    write(writer, value) {
      if (typeof value === 'number') return writer.i64(value)
      writer.i32(Number(value >> 32n))
      writer.i32(Number(BigInt.asIntN(32, value)))
    },
  }),
  0,
)
export const f64 = number(
  reader => reader.f64(),
  (writer, value) => writer.f64(value),
)
export const bool = new Field<boolean>(
  () => ({ read: reader => reader.i8() !== 0, write: (writer, value) => writer.i8(Number(value)) }),
  false,
)

/** One of these words, sent as its index in one byte. So a new word goes to the end, and needs a new level. */
export function oneOf<const Word extends string>(words: readonly Word[]): Field<Word> {
  const codec: Codec<Word> = {
    read(reader) {
      const index = reader.i8()
      const word = words[index]
      if (word === undefined) throw new MalformedMessage(`${index} is none of the ${words.length} codes`)
      return word
    },
    write: (writer, word) => writer.i8(words.indexOf(word)),
  }
  return new Field(() => codec, words[0]!, { parts: { words } })
}

/** A UUID, as text with hyphens. All zeros: there is none. */
export const NO_UUID = '00000000-0000-0000-0000-000000000000'
export const uuid = new Field<string>(() => {
  // Messages name the same topic again and again.
  let text = NO_UUID
  let bytes = Buffer.alloc(16)
  return {
    read(reader) {
      const read = reader.bytes(16)!
      if (read.equals(bytes)) return text
      bytes = Buffer.alloc(16, read)
      text = read.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
      return text
    },
    write(writer, value) {
      if (value !== text) [text, bytes] = [value, Buffer.from(value.replaceAll('-', ''), 'hex')]
      writer.bytes(bytes)
    },
  }
}, NO_UUID)

/** The older form of lengths has no space for longer texts, and a text that one version reads may have to be written in another. */
const TEXT_BYTES_MAX = 32_767
/** Texts up to this length always fit: a character takes three bytes at most. */
const SHORT_CHARACTERS = TEXT_BYTES_MAX / 3

function fits(value: string | null): boolean {
  return value === null || value.length <= SHORT_CHARACTERS || Buffer.byteLength(value) <= TEXT_BYTES_MAX
}

export const text = new Field<string>(
  shape => ({
    read(reader) {
      const length = readLength(reader, shape, reader => reader.i16())
      if (length > TEXT_BYTES_MAX) throw new MalformedMessage(`a text of ${length} bytes is too long`)

      // A byte that is no UTF-8 is read as a character of three bytes.
      const value = reader.text(length)
      if (!fits(value)) throw new MalformedMessage('a long text is not UTF-8')
      return notNull(value, shape)
    },
    write(writer, whole: string | null) {
      // An error message is too long if it quotes a text that only just fits.
      const value = fits(whole) ? whole : whole!.slice(0, SHORT_CHARACTERS)
      writeLength(writer, value === null ? -1 : Buffer.byteLength(value), shape, length => writer.i16(length))
      if (value !== null) writer.text(value)
    },
  }),
  '',
)

/** Record batches, or other bytes. The value is a view of the message, not a copy. */
export const bytes = new Field<Buffer>(
  shape => ({
    read: reader => notNull(reader.bytes(readLength(reader, shape, reader => reader.i32())), shape),
    write(writer, value: Buffer | null) {
      writeLength(writer, value?.length ?? -1, shape, length => writer.i32(length))
      if (value !== null) writer.bytes(value)
    },
  }),
  Buffer.alloc(0),
)

/** Bytes that lie in several buffers. They are read as one. A writer may also be given ranges of files. */
export const pieces = new Field<readonly Buffer[]>(
  shape => ({
    read: reader => [notNull(reader.bytes(readLength(reader, shape, reader => reader.i32())), shape)],
    write(writer, value) {
      const length = value.reduce((sum, piece) => sum + piece.length, 0)
      writeLength(writer, length, shape, length => writer.i32(length))
      writer.pieces(value)
    },
  }),
  [],
)

export function list<T>(item: Field<T>): Field<readonly T[]> {
  return new Field<readonly T[]>(shape => {
    const { read, write } = item.codec(shape.version, shape.flexible)
    return {
      read(reader) {
        const count = notNull(reader.count(readLength(reader, shape, reader => reader.i32())), shape)
        if (count === null) return null as unknown as T[]
        // An array that grows gets space for 17 items, and most lists have one.
        const items = new Array<T>(count)
        for (let i = 0; i < count; i++) items[i] = read(reader)
        return items
      },
      write(writer, items: readonly T[] | null) {
        writeLength(writer, items?.length ?? -1, shape, length => writer.i32(length))
        for (const one of items ?? []) write(writer, one)
      },
    }
  }, []).madeOf({ item })
}

export function struct<F extends Fields>(fields: F): Field<Message<F>> {
  const initial = Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.initial]))
  return new Field<Message<F>>(shape => structCodec(fields, initial, shape), initial as Message<F>).madeOf({
    fields,
  })
}

/** A value whose structs may leave out any field. */
export type Sketch<T> = T extends Buffer
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Sketch<Item>[]
    : T extends object
      ? { [K in keyof T]?: Sketch<T[K]> | undefined }
      : T

/** Returns the value with the fields of its structs, at all depths: missing ones get their defaults, and unknown ones are dropped. */
export function completed<T>(field: Field<T>, value: Sketch<T> | undefined): T {
  if (value === undefined) return field.initial
  const { item, fields } = field.parts
  if (value === null) return value as T
  if (item !== undefined) return (value as readonly unknown[]).map(one => completed(item, one)) as T
  if (fields === undefined) return value as T
  const whole: Record<string, unknown> = {}
  for (const name in fields) whole[name] = completed(fields[name]!, (value as Record<string, unknown>)[name])
  return whole as T
}

/** Returns the codec of a version. It is made when the version is first used. */
export function byVersion<F extends Fields>(
  fields: F,
  flexible: number,
): (version: number) => Codec<Message<F>> {
  const message = struct(fields)
  const codecs: Codec<Message<F>>[] = []
  return version => {
    codecs[version] ??= message.codec(version, version >= flexible)
    return codecs[version]
  }
}

/** A struct that may be missing. A byte before it says whether it is there (KIP-893). */
export function optional<T>(field: Field<T>): Field<T | null> {
  return new Field<T | null>(({ version, flexible }) => {
    const { read, write } = field.codec(version, flexible)
    return {
      read: reader => (reader.i8() < 0 ? null : read(reader)),
      write(writer, value) {
        writer.i8(value === null ? -1 : 1)
        if (value !== null) write(writer, value)
      },
    }
  }, null).madeOf({ present: field })
}

type Named = {
  readonly name: string
  readonly tag: number | null
  readonly initial: unknown
  readonly codec: Codec<unknown>
}

function structCodec<F extends Fields>(
  fields: F,
  initial: object,
  { version, flexible }: Shape,
): Codec<Message<F>> {
  const present = Object.entries(fields)
    .filter(([, { from, to }]) => version >= from && version <= to)
    .map(([name, field]): Named => ({ ...field, name, codec: field.codec(version, flexible) }))
  const plain = present.filter(({ tag }) => tag === null)
  const tagged = present.filter(({ tag }) => tag !== null)

  const place = (name: string): number => plain.findIndex(one => one.name === name)
  const read = (name: string): string =>
    place(name) < 0 ? `initial.${name}` : `codec${place(name)}.read(reader)`
  const isSaid = tagged.map(
    ({ name }) => `(value.${name} !== undefined && value.${name} !== initial.${name})`,
  )
  // A loop over the fields would meet every struct at the same places, and V8 would look up each name every time. So
  // each struct gets functions of its own. Their text has only the names of our tables.
  const source = `
    ${plain.map((_, i) => `const codec${i} = plain[${i}].codec`).join('\n')}
    return {
      read(reader) {
        const value = { ${Object.keys(fields).map(name => `${name}: ${read(name)}`)} }
        ${flexible ? 'readTagged(reader, tagged, value)' : ''}
        return value
      },
      write(writer, value) {
        ${plain.map(({ name }, i) => `codec${i}.write(writer, value.${name} === undefined ? initial.${name} : value.${name})`).join('\n')}
        ${flexible ? `if (${isSaid.join(' || ') || false}) writeTagged(writer, tagged, value); else writer.varint(0)` : ''}
      },
    }`
  const parts = { plain, tagged, initial, readTagged, writeTagged }
  return new Function(...Object.keys(parts), source)(...Object.values(parts)) as Codec<Message<F>>
}

/** Reads tagged fields. Unknown tags are of a newer release, and skipped. */
function readTagged(reader: WireReader, known: readonly Named[], value: Record<string, unknown>): void {
  const count = reader.count(reader.varint())!
  for (let i = 0; i < count; i++) {
    const tag = reader.varint()
    const length = reader.varint()
    const field = known.find(one => one.tag === tag)
    const before = reader.remaining
    if (field === undefined) reader.bytes(length)
    else value[field.name] = field.codec.read(reader)
    if (before - reader.remaining !== length)
      throw new MalformedMessage(`tagged field ${tag} has another length`)
  }
}

function writeTagged(
  writer: WireWriter,
  fields: readonly Named[],
  value: Readonly<Record<string, unknown>>,
): void {
  const said = fields.filter(({ name, initial }) => value[name] !== undefined && value[name] !== initial)
  writer.varint(said.length)
  for (const { name, tag, codec } of said) {
    const content = writer.fork()
    codec.write(content, value[name])
    writer.varint(tag!)
    writer.varint(content.length)
    for (const piece of content.finish()) writer.bytes(piece)
  }
}

/** Reads a length; negative: null. Flexible messages have lengths that are one larger, so that 0 is null. */
function readLength(reader: WireReader, { flexible }: Shape, plain: (reader: WireReader) => number): number {
  return flexible ? reader.varint() - 1 : plain(reader)
}

function writeLength(
  writer: WireWriter,
  length: number,
  { flexible }: Shape,
  plain: (length: number) => void,
): void {
  if (flexible) writer.varint(length + 1)
  else plain(length)
}

function notNull<T>(value: T | null, { nullable }: Shape): T {
  if (value === null && !nullable) throw new MalformedMessage('null where something is expected')
  return value as T
}
