import { create } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  DescriptorProto_ExtensionRangeSchema,
  DescriptorProto_ReservedRangeSchema,
  DescriptorProtoSchema,
  type EnumDescriptorProto,
  EnumDescriptorProto_EnumReservedRangeSchema,
  EnumDescriptorProtoSchema,
  EnumValueDescriptorProtoSchema,
  type FieldDescriptorProto,
  FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  MethodDescriptorProtoSchema,
  OneofDescriptorProtoSchema,
  ServiceDescriptorProtoSchema,
  SymbolVisibility,
} from '@bufbuild/protobuf/wkt'
import { DEPTH_MAX } from '../schema.ts'
import {
  defaultJsonName,
  EDITIONS,
  ENUM_NUMBER_MAX,
  FIELD_NUMBER_MAX,
  Label,
  mapEntryName,
  SCALARS,
  Type,
} from './descriptors.ts'
import { type OptionHolder, readDefault, readOption, type WrittenOption } from './options.ts'
import { Tokens } from './tokens.ts'

/** A file as it is written: the names of its types are not resolved, and its options are text. */
export type ParsedFile = {
  readonly file: FileDescriptorProto
  readonly options: ReadonlyMap<OptionHolder, readonly WrittenOption[]>
}

const LABELS = new Map([
  ['optional', Label.OPTIONAL],
  ['required', Label.REQUIRED],
  ['repeated', Label.REPEATED],
])
const NO_MAP_KEYS = ['float', 'double', 'bytes']

export function parseProto(text: string): ParsedFile {
  return new Parser(text).parse()
}

class Parser {
  readonly #in: Tokens
  readonly #file = create(FileDescriptorProtoSchema)
  readonly #options = new Map<OptionHolder, WrittenOption[]>()
  #depth = 0

  constructor(text: string) {
    this.#in = new Tokens(text)
  }

  parse(): ParsedFile {
    const file = this.#file
    this.#syntax()
    while (this.#in.peek().kind !== 'end') {
      if (this.#in.take(';') || this.#optionStatement(file)) continue
      if (this.#definition(file.messageType, file)) continue
      if (file.package === '' && this.#in.take('package')) file.package = this.#ended(this.#in.dottedName())
      else if (this.#in.take('import')) this.#import()
      else if (this.#in.take('service')) this.#service()
      else throw this.#in.unexpected('message, enum, import, option, service, extend, or one package')
    }
    return { file, options: this.#options }
  }

  #syntax(): void {
    const { text: keyword } = this.#in.peek()
    if (!this.#in.take('syntax') && !this.#in.take('edition')) return
    this.#in.expect('=')
    const known = keyword === 'syntax' ? ['proto2', 'proto3'] : [...EDITIONS.keys()]
    if (!known.includes(this.#in.peek().text.slice(1, -1)))
      throw this.#in.unexpected(`"${known.join('" or "')}"`)
    const name = this.#ended(this.#in.bytes().toString())
    if (name !== 'proto2') this.#file.syntax = keyword === 'syntax' ? name : 'editions'
    if (keyword === 'edition') this.#file.edition = EDITIONS.get(name)!
  }

  #import(): void {
    const { dependency, publicDependency, weakDependency, optionDependency } = this.#file
    const list = this.#in.take('option') ? optionDependency : dependency
    if (this.#in.take('public')) publicDependency.push(dependency.length)
    else if (this.#in.take('weak')) weakDependency.push(dependency.length)
    list.push(this.#ended(this.#in.bytes().toString()))
  }

  /** What both files and messages can define. False: something else follows. */
  #definition(messages: DescriptorProto[], into: Pick<DescriptorProto, 'enumType' | 'extension'>): boolean {
    const isMarked = /^(export|local) (message|enum)$/.test(
      `${this.#in.peek().text} ${this.#in.peek(1).text}`,
    )
    const mark = isMarked ? this.#in.next().text : null
    const visibility =
      mark === null
        ? {}
        : { visibility: SymbolVisibility[mark === 'local' ? 'VISIBILITY_LOCAL' : 'VISIBILITY_EXPORT'] }
    if (this.#in.take('message')) messages.push(Object.assign(this.#message(this.#in.word()), visibility))
    else if (this.#in.take('enum')) into.enumType.push(Object.assign(this.#enum(), visibility))
    else if (this.#in.take('extend')) {
      const extendee = this.#in.dottedName()
      this.#block(null, () => into.extension.push(Object.assign(this.#field(messages, false), { extendee })))
    } else return false
    return true
  }

  #message(name: string): DescriptorProto {
    const message = create(DescriptorProtoSchema, { name })
    if (++this.#depth > DEPTH_MAX) throw this.#in.fault(`messages are nested deeper than ${DEPTH_MAX} levels`)
    this.#block(message, () => {
      if (this.#definition(message.nestedType, message)) return
      if (this.#in.take('oneof')) this.#oneof(message)
      else if (this.#in.take('extensions')) this.#extensionRanges(message)
      else if (this.#in.take('reserved'))
        for (const [start, last] of this.#reserved(message.reservedName, 1, FIELD_NUMBER_MAX))
          message.reservedRange.push(create(DescriptorProto_ReservedRangeSchema, { start, end: last + 1 }))
      else if (this.#in.peek().text === 'map' && this.#in.peek(1).text === '<') this.#map(message)
      else message.field.push(this.#field(message.nestedType, false))
    })
    this.#depth--
    addSyntheticOneofs(message)
    return message
  }

  /** `messages` gets the message of a group. */
  #field(messages: DescriptorProto[], isInOneof: boolean): FieldDescriptorProto {
    const { syntax } = this.#file
    const label = LABELS.get(this.#in.peek().text)
    const isAllowed =
      label === undefined
        ? syntax !== '' || isInOneof
        : !isInOneof &&
          (syntax === '' || label === Label.REPEATED || (syntax === 'proto3' && label === Label.OPTIONAL))
    if (!isAllowed && label === undefined)
      throw this.#in.unexpected('optional, required or repeated; or begin the file with syntax = "proto3";')
    if (!isAllowed)
      throw this.#in.fault(`"${this.#in.peek().text}" is not allowed in ${isInOneof ? 'a oneof' : syntax}`)
    if (label !== undefined) this.#in.next()

    const field = create(FieldDescriptorProtoSchema, { label: label ?? Label.OPTIONAL })
    if (label === Label.OPTIONAL && syntax === 'proto3') field.proto3Optional = true
    if (syntax === '' && this.#in.take('group')) {
      field.type = Type.GROUP
      field.typeName = this.#in.word()
      this.#numbered(field, field.typeName.toLowerCase())
      messages.push(this.#message(field.typeName))
      return field
    }
    setType(field, this.#in.dottedName('the type of a field'))
    this.#numbered(field, this.#in.word())
    return this.#ended(field)
  }

  #numbered(field: FieldDescriptorProto, name: string): void {
    field.name = name
    field.jsonName = defaultJsonName(name)
    this.#in.expect('=')
    field.number = this.#integer(1, FIELD_NUMBER_MAX)
    this.#optionList(field)
  }

  #map(message: DescriptorProto): void {
    this.#in.next()
    this.#in.next()
    const { text } = this.#in.peek()
    if (!SCALARS.has(text) || NO_MAP_KEYS.includes(text))
      throw this.#in.unexpected('an integer, bool or string as the key')
    const entries = ['key', 'value'].map((name, i) => {
      const entry = create(FieldDescriptorProtoSchema, {
        name,
        jsonName: name,
        number: i + 1,
        label: Label.OPTIONAL,
      })
      setType(entry, this.#in.dottedName())
      this.#in.expect(i === 0 ? ',' : '>')
      return entry
    })
    const field = create(FieldDescriptorProtoSchema, { label: Label.REPEATED })
    this.#numbered(field, this.#in.word())
    field.typeName = mapEntryName(field.name)
    message.field.push(this.#ended(field))
    message.nestedType.push(
      create(DescriptorProtoSchema, { name: field.typeName, field: entries, options: { mapEntry: true } }),
    )
  }

  #oneof(message: DescriptorProto): void {
    const oneof = create(OneofDescriptorProtoSchema, { name: this.#in.word() })
    const oneofIndex = message.oneofDecl.push(oneof) - 1
    const before = message.field.length
    this.#block(oneof, () =>
      message.field.push(Object.assign(this.#field(message.nestedType, true), { oneofIndex })),
    )
    if (message.field.length === before) throw this.#in.fault(`the oneof ${oneof.name} has no field`)
  }

  #extensionRanges(message: DescriptorProto): void {
    const ranges = this.#ranges(1, FIELD_NUMBER_MAX).map(([start, last]) =>
      create(DescriptorProto_ExtensionRangeSchema, { start, end: last + 1 }),
    )
    this.#optionList(ranges[0]!)
    for (const range of ranges) {
      this.#options.set(range, this.#options.get(ranges[0]!) ?? [])
      message.extensionRange.push(range)
    }
    this.#in.expect(';')
  }

  #enum(): EnumDescriptorProto {
    const type = create(EnumDescriptorProtoSchema, { name: this.#in.word() })
    this.#block(type, () => {
      if (this.#in.take('reserved')) {
        for (const [start, end] of this.#reserved(type.reservedName, -ENUM_NUMBER_MAX - 1, ENUM_NUMBER_MAX))
          type.reservedRange.push(create(EnumDescriptorProto_EnumReservedRangeSchema, { start, end }))
        return
      }
      const value = create(EnumValueDescriptorProtoSchema, { name: this.#in.word() })
      this.#in.expect('=')
      value.number = this.#integer(-ENUM_NUMBER_MAX - 1, ENUM_NUMBER_MAX)
      this.#optionList(value)
      type.value.push(this.#ended(value))
    })
    return type
  }

  /** Adds reserved names to `names`, or returns reserved numbers. */
  #reserved(names: string[], min: number, max: number): [number, number][] {
    if (!['word', 'string'].includes(this.#in.peek().kind)) return this.#ended(this.#ranges(min, max))
    do names.push(this.#file.syntax === 'editions' ? this.#in.word() : this.#in.bytes().toString())
    while (this.#in.take(','))
    return this.#ended([])
  }

  /** Returns the first and the last number of each range. */
  #ranges(min: number, max: number): [number, number][] {
    const ranges: [number, number][] = []
    do {
      const first = this.#integer(min, max)
      const last = !this.#in.take('to') ? first : this.#in.take('max') ? max : this.#integer(first, max)
      ranges.push([first, last])
    } while (this.#in.take(','))
    return ranges
  }

  #service(): void {
    const service = create(ServiceDescriptorProtoSchema, { name: this.#in.word() })
    this.#file.service.push(service)
    this.#block(service, () => {
      this.#in.expect('rpc')
      const method = create(MethodDescriptorProtoSchema, { name: this.#in.word() })
      this.#in.expect('(')
      if (this.#in.take('stream')) method.clientStreaming = true
      method.inputType = this.#in.dottedName()
      for (const text of [')', 'returns', '(']) this.#in.expect(text)
      if (this.#in.take('stream')) method.serverStreaming = true
      method.outputType = this.#in.dottedName()
      this.#in.expect(')')
      if (!this.#in.take(';')) this.#block(method, () => this.#in.expect('option'))
      service.method.push(method)
    })
  }

  /** Reads from `{` to `}`. `statement` reads one that is no option. */
  #block(holder: OptionHolder | null, statement: () => void): void {
    this.#in.expect('{')
    while (!this.#in.take('}')) {
      if (this.#in.peek().kind === 'end') throw this.#in.unexpected('"}"')
      if (!this.#in.take(';') && !(holder !== null && this.#optionStatement(holder))) statement()
    }
  }

  #optionStatement(holder: OptionHolder): boolean {
    if (!this.#in.take('option')) return false
    this.#option(holder)
    return this.#ended(true)
  }

  #optionList(holder: OptionHolder): void {
    if (!this.#in.take('[')) return
    const field = holder.$typeName === 'google.protobuf.FieldDescriptorProto' ? holder : null
    do {
      // These two look like options, and are parts of the field.
      if (field !== null && this.#in.take('json_name')) {
        this.#in.expect('=')
        field.jsonName = this.#in.bytes().toString()
      } else if (field !== null && this.#in.take('default')) {
        if (this.#file.syntax === 'proto3') throw this.#in.fault('proto3 has no default values')
        field.defaultValue = readDefault(this.#in, field)
      } else this.#option(holder)
    } while (this.#in.take(','))
    this.#in.expect(']')
  }

  #option(holder: OptionHolder): void {
    const options = this.#options.get(holder) ?? []
    options.push(readOption(this.#in))
    this.#options.set(holder, options)
  }

  #integer(min: number, max: number): number {
    return Number(this.#in.integer(BigInt(min), BigInt(max)))
  }

  #ended<T>(value: T): T {
    this.#in.expect(';')
    return value
  }
}

function setType(field: FieldDescriptorProto, name: string): void {
  const scalar = SCALARS.get(name)
  if (scalar === undefined) field.typeName = name
  else field.type = scalar
}

/** In a descriptor, each `optional` field of proto3 is alone in a oneof, and these follow the real ones. */
function addSyntheticOneofs(message: DescriptorProto): void {
  const taken = new Set([...message.field, ...message.oneofDecl].map(({ name }) => name))
  for (const field of message.field.filter(({ proto3Optional }) => proto3Optional)) {
    let name = field.name.startsWith('_') ? field.name : `_${field.name}`
    while (taken.has(name)) name = `X${name}`
    taken.add(name)
    field.oneofIndex = message.oneofDecl.push(create(OneofDescriptorProtoSchema, { name })) - 1
  }
}
