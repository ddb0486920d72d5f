import type { Registry } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  type EnumDescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  type ServiceDescriptorProto,
  SymbolVisibility,
  type UninterpretedOption,
} from '@bufbuild/protobuf/wkt'
import {
  declaredWith,
  defaultJsonName,
  EDITIONS,
  FIELD_NUMBER_MAX,
  Label,
  scalarName,
  states,
  Type,
} from './descriptors.ts'
import { type OptionHolder, optionTexts } from './options.ts'
import { escaped } from './tokens.ts'

/** Prints a descriptor as a `.proto` file that compiles to the same descriptor. `registry` knows the custom options. */
export function printProto(file: FileDescriptorProto, registry: Registry): string {
  return new Printer(file, registry).print()
}

/**
 * The messages of one scope. Records name a message by its position, and maps and groups declare messages too. So the others
 * are printed between the fields, where that keeps the order.
 */
class Nested {
  readonly byName: ReadonlyMap<string, DescriptorProto>
  readonly #messages: readonly DescriptorProto[]
  readonly #implied: ReadonlySet<DescriptorProto | undefined>
  readonly #positions: ReadonlyMap<DescriptorProto | undefined, number>
  #printed = 0

  constructor(messages: readonly DescriptorProto[], fields: readonly FieldDescriptorProto[]) {
    this.#messages = messages
    this.byName = new Map(messages.map(message => [message.name, message]))
    this.#positions = new Map(messages.map((message, i) => [message, i]))
    this.#implied = new Set(fields.map(field => declaredWith(field, this.byName)))
  }

  /** Returns the messages that must be printed before these fields; left out: all that are left. */
  before(fields?: readonly FieldDescriptorProto[]): DescriptorProto[] {
    const positions = fields?.flatMap(field => this.#positions.get(declaredWith(field, this.byName)) ?? [])
    const end = Math.max(this.#printed, positions === undefined ? this.#messages.length : (positions[0] ?? 0))
    const due = this.#messages.slice(this.#printed, end)
    this.#printed = end
    return due.filter(message => !this.#implied.has(message))
  }
}

class Printer {
  readonly #file: FileDescriptorProto
  readonly #registry: Registry

  constructor(file: FileDescriptorProto, registry: Registry) {
    this.#file = file
    this.#registry = registry
  }

  print(): string {
    const file = this.#file
    const edition = [...EDITIONS].find(([, number]) => number === file.edition)?.[0]
    const kindOf = (i: number): string =>
      file.publicDependency.includes(i) ? 'public ' : file.weakDependency.includes(i) ? 'weak ' : ''
    const nested = new Nested(file.messageType, file.extension)
    const paragraphs = [
      [
        file.syntax === 'editions'
          ? `edition = "${edition}";`
          : `syntax = ${literal(file.syntax || 'proto2')};`,
      ],
      file.package === '' ? [] : [`package ${file.package};`],
      file.dependency.map((path, i) => `import ${kindOf(i)}${literal(path)};`),
      file.optionDependency.map(path => `import option ${literal(path)};`),
      this.#statements(file),
      this.#extensions(file.extension, nested),
      ...nested.before().map(message => this.#message(message)),
      ...file.enumType.map(type => this.#enum(type)),
      ...file.service.map(service => this.#service(service)),
    ]
    return `${paragraphs.flatMap(lines => (lines.length === 0 ? [] : lines.join('\n'))).join('\n\n')}\n`
  }

  #message(message: DescriptorProto, head = `${visibility(message)}message ${message.name}`): string[] {
    const nested = new Nested(message.nestedType, [...message.field, ...message.extension])
    const oneofOf = (field: FieldDescriptorProto) =>
      states(field, 'oneofIndex') && !field.proto3Optional ? message.oneofDecl[field.oneofIndex] : undefined
    const members = Map.groupBy(message.field, field => oneofOf(field) ?? field)
    return block(head, [
      ...this.#statements(message),
      ...[...members.values()].flatMap(fields => {
        const oneof = oneofOf(fields[0]!)
        const lines = fields.flatMap(field => this.#field(field, nested, oneof !== undefined))
        return [
          ...nested.before(fields).flatMap(inner => this.#message(inner)),
          ...(oneof === undefined
            ? lines
            : block(`oneof ${oneof.name}`, [...this.#statements(oneof), ...lines])),
        ]
      }),
      ...this.#extensions(message.extension, nested),
      ...message.extensionRange.map(one => `extensions ${range(one.start, one.end - 1)}${this.#list(one)};`),
      ...message.reservedRange.map(({ start, end }) => `reserved ${range(start, end - 1)};`),
      ...this.#reservedNames(message.reservedName),
      ...nested.before().flatMap(inner => this.#message(inner)),
      ...message.enumType.flatMap(type => this.#enum(type)),
    ])
  }

  #field(field: FieldDescriptorProto, nested: Nested, isInOneof: boolean): string[] {
    const own: string[] = []
    if (states(field, 'defaultValue')) own.push(`default = ${defaultLiteral(field)}`)
    if (field.jsonName !== '' && field.jsonName !== defaultJsonName(field.name))
      own.push(`json_name = ${literal(field.jsonName)}`)
    const end = ` = ${field.number}${this.#list(field, own)}`
    const isProto2 = ['', 'proto2'].includes(this.#file.syntax)
    const isLabelled = !isInOneof && (isProto2 || field.proto3Optional || field.label !== Label.OPTIONAL)
    const label = isLabelled ? `${Label[field.label]?.toLowerCase()} ` : ''

    const declared = declaredWith(field, nested.byName)
    if (declared === undefined) return [`${label}${typeOf(field)} ${field.name}${end};`]
    if (field.type === Type.GROUP) return this.#message(declared, `${label}group ${declared.name}${end}`)
    return [`map<${declared.field.map(typeOf).join(', ')}> ${field.name}${end};`]
  }

  #extensions(fields: readonly FieldDescriptorProto[], nested: Nested): string[] {
    return fields.flatMap(field => [
      ...nested.before([field]).flatMap(message => this.#message(message)),
      ...block(`extend ${field.extendee}`, this.#field(field, nested, false)),
    ])
  }

  #enum(type: EnumDescriptorProto): string[] {
    return block(`${visibility(type)}enum ${type.name}`, [
      ...this.#statements(type),
      ...type.value.map(value => `${value.name} = ${value.number}${this.#list(value)};`),
      ...type.reservedRange.map(
        ({ start, end }) => `reserved ${start === end ? start : `${start} to ${end}`};`,
      ),
      ...this.#reservedNames(type.reservedName),
    ])
  }

  #reservedNames(names: readonly string[]): string[] {
    return names.map(name => `reserved ${this.#file.syntax === 'editions' ? name : literal(name)};`)
  }

  #service(service: ServiceDescriptorProto): string[] {
    const side = (isStream: boolean, type: string): string => `(${isStream ? 'stream ' : ''}${type})`
    return block(`service ${service.name}`, [
      ...this.#statements(service),
      ...service.method.flatMap(method => {
        const input = side(method.clientStreaming, method.inputType)
        const output = side(method.serverStreaming, method.outputType)
        const head = `rpc ${method.name}${input} returns ${output}`
        const options = this.#statements(method)
        return options.length === 0 ? `${head};` : block(head, options)
      }),
    ])
  }

  #options(holder: OptionHolder): string[] {
    return [
      ...optionTexts(holder, this.#registry),
      ...(holder.options?.uninterpretedOption ?? []).map(writtenOption),
    ]
  }

  #statements(holder: OptionHolder): string[] {
    return this.#options(holder).map(text => `option ${text};`)
  }

  #list(holder: OptionHolder, first: readonly string[] = []): string {
    const options = [...first, ...this.#options(holder)]
    return options.length === 0 ? '' : ` [${options.join(', ')}]`
  }
}

function block(head: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [`${head} {}`] : [`${head} {`, ...lines.map(line => `  ${line}`), '}']
}

/** A parser that does not link leaves an option as the file had it. */
function writtenOption(option: UninterpretedOption): string {
  const path = option.name.map(({ namePart, isExtension }) => (isExtension ? `(${namePart})` : namePart))
  return `${path.join('.')} = ${writtenValue(option)}`
}

function writtenValue(option: UninterpretedOption): string {
  if (states(option, 'stringValue')) return `"${escaped(option.stringValue)}"`
  if (states(option, 'aggregateValue')) return `{ ${option.aggregateValue} }`
  const number = (['positiveIntValue', 'negativeIntValue', 'doubleValue'] as const).find(key =>
    states(option, key),
  )
  return number === undefined
    ? option.identifierValue
    : `${option[number]}`.replace('Infinity', 'inf').toLowerCase()
}

function typeOf(field: FieldDescriptorProto): string {
  return field.typeName || scalarName(field.type)
}

function visibility(type: DescriptorProto | EnumDescriptorProto): string {
  return type.visibility === SymbolVisibility.VISIBILITY_LOCAL
    ? 'local '
    : type.visibility === SymbolVisibility.VISIBILITY_EXPORT
      ? 'export '
      : ''
}

function range(first: number, last: number): string {
  return first === last ? `${first}` : `${first} to ${last >= FIELD_NUMBER_MAX ? 'max' : last}`
}

function literal(text: string): string {
  return `"${escaped(Buffer.from(text))}"`
}

function defaultLiteral({ type, defaultValue }: FieldDescriptorProto): string {
  return type === Type.STRING
    ? literal(defaultValue)
    : type === Type.BYTES
      ? `"${defaultValue}"`
      : defaultValue
}
