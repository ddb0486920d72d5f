import { create, type DescMessage, type Message, type Registry } from '@bufbuild/protobuf'
import { mergeFromText, toText } from '@bufbuild/protobuf/txtpb'
import {
  type DescriptorProto,
  type DescriptorProto_ExtensionRange,
  type EnumDescriptorProto,
  type EnumValueDescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  file_google_protobuf_descriptor,
  type MethodDescriptorProto,
  type OneofDescriptorProto,
  type ServiceDescriptorProto,
} from '@bufbuild/protobuf/wkt'
import { lineOf } from 'dmq-wire/base/errors'
import { invalidSchema } from '../schema.ts'
import { Label, scalarName, states, Type } from './descriptors.ts'
import { escaped, type Tokens } from './tokens.ts'

export type OptionHolder =
  | FileDescriptorProto
  | DescriptorProto
  | DescriptorProto_ExtensionRange
  | FieldDescriptorProto
  | OneofDescriptorProto
  | EnumDescriptorProto
  | EnumValueDescriptorProto
  | ServiceDescriptorProto
  | MethodDescriptorProto

/** `path`: the parts of its name; those of extensions stand in parentheses. `value`: in Protobuf's text format. */
export type WrittenOption = {
  readonly path: readonly string[]
  readonly value: string
  readonly line: number
}

/** The type of `options` in each kind of descriptor. */
const OPTION_TYPES: ReadonlyMap<string, DescMessage | undefined> = new Map(
  file_google_protobuf_descriptor.messages
    .flatMap(message => [message, ...message.nestedMessages])
    .map(({ typeName, field }) => [typeName, field.options?.message]),
)

/** Reads `name = value`. */
export function readOption(tokens: Tokens): WrittenOption {
  const { line } = tokens.peek()
  const path: string[] = []
  do {
    const isExtension = tokens.take('(')
    path.push(isExtension ? `(${tokens.dottedName()})` : tokens.word('the name of an option'))
    if (isExtension) tokens.expect(')')
  } while (tokens.take('.'))
  tokens.expect('=')

  const value: string[] = []
  for (let depth = 0, isWhole = false; !isWhole;) {
    const { kind, text } = tokens.peek()
    if (depth === 0 && kind === 'sign' && !'{-+'.includes(text))
      throw tokens.unexpected('the value of the option')
    value.push(kind === 'string' ? `"${escaped(tokens.bytes())}"` : tokens.next().text)
    depth += text === '{' ? 1 : text === '}' ? -1 : 0
    isWhole = depth === 0 && text !== '-' && text !== '+'
  }
  const spaced = value.map((text, i) =>
    i === 0 || /^[./-]$/.test(value[i - 1]!) || /^[./]$/.test(text) ? text : ` ${text}`,
  )
  return { path, value: spaced.join('').replace(/^\+ /, ''), line }
}

/** Reads `= value` after `default`, and returns the value as descriptors spell it. */
export function readDefault(tokens: Tokens, field: FieldDescriptorProto): string {
  if (field.label === Label.REPEATED) throw tokens.fault('a repeated field has no default value')
  tokens.expect('=')
  if (!states(field, 'type')) return tokens.word('a value of the enum')
  if (field.type === Type.STRING) return tokens.bytes().toString()
  if (field.type === Type.BYTES) return escaped(tokens.bytes())
  const [, kind, bits] = /^([a-z]+)(32|64)$/.exec(scalarName(field.type)) ?? []
  if (bits !== undefined) {
    const half = 2n ** BigInt(Number(bits) - 1)
    return String(
      kind === 'uint' || kind === 'fixed'
        ? tokens.integer(0n, 2n * half - 1n)
        : tokens.integer(-half, half - 1n),
    )
  }
  const isBool = field.type === Type.BOOL
  const sign = !isBool && tokens.take('-') ? '-' : ''
  const { text } = tokens.peek()
  const isNamed = (isBool ? ['true', 'false'] : ['inf', 'nan']).includes(text)
  if (!isNamed && (isBool || Number.isNaN(Number(text))))
    throw tokens.unexpected(isBool ? 'true or false' : 'a number')
  tokens.next()
  return sign + (isNamed ? text : String(Number(text)).replace('Infinity', 'inf'))
}

/**
 * Sets an option in its holder. `extensionName` resolves a name in parentheses. False: no import declares the option. Confluent's
 * registry takes such options, so they are no error.
 */
export function applyOption(
  holder: OptionHolder,
  { path, value, line }: WrittenOption,
  registry: Registry,
  extensionName: (name: string) => string | null,
): boolean {
  const type = OPTION_TYPES.get(holder.$typeName)!
  const names = path.map(part => {
    const name = part.startsWith('(') ? extensionName(part.slice(1, -1)) : part
    return name !== null && part.startsWith('(') ? `[${name}]` : name
  })
  const isKnown = path[0]!.startsWith('(') || type.fields.some(({ name }) => name === path[0])
  if (!isKnown || names.includes(null)) return false

  const target = holder as { options?: Message }
  target.options ??= create(type)
  try {
    mergeFromText(type, target.options, `${names.join(' { ')}: ${value}${' }'.repeat(names.length - 1)}`, {
      registry,
    })
  } catch (error) {
    throw invalidSchema(`line ${line}: the option ${path.join('.')} cannot have this value: ${lineOf(error)}`)
  }
  // Custom options are kept as bytes, in the order in which they came.
  target.options.$unknown?.sort((a, b) => a.no - b.no)
  return true
}

/** True if a descriptor has options, or parts of one, that no text can say. */
export function hasUnknownOptions(holder: OptionHolder, registry: Registry): boolean {
  if (holder.options === undefined) return false
  const [known, all] = [false, true].map(printUnknownFields =>
    toText(OPTION_TYPES.get(holder.$typeName)!, holder.options!, { registry, printUnknownFields }),
  )
  return known !== all || holder.options.uninterpretedOption.length > 0
}

/** Returns each option of a descriptor as `name = value`. */
export function optionTexts(holder: OptionHolder, registry: Registry): string[] {
  if (holder.options === undefined) return []
  // In the text format, the lines of one field after its first are indented, or close it.
  const text = toText(OPTION_TYPES.get(holder.$typeName)!, holder.options, { registry })
  return text
    .replace(/\n +|\n(?=\})/g, ' ')
    .split('\n')
    .filter(line => line !== '' && !line.startsWith('uninterpreted_option'))
    .map(line =>
      line.replace(/^(?:\[(.*?)\]|(\w+)):? /, (_, extension, name) => `${name ?? `(.${extension})`} = `),
    )
}
