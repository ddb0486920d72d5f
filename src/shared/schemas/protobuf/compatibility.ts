import type { DescField, DescFile, DescMessage, Registry } from '@bufbuild/protobuf'
import { nestedTypes } from '@bufbuild/protobuf/reflect'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import { FAULTS_MAX, type Sides } from '../schema.ts'
import { scalarName } from './descriptors.ts'

/** Types that can read each other. Enums are varints too. */
const GROUPS = [
  'int32 uint32 int64 uint64 bool',
  'sint32 sint64',
  'string bytes',
  'fixed32 sfixed32',
  'fixed64 sfixed64',
].map(group => group.split(' '))

/** Returns why the reader cannot read all messages of the writer. Fields are matched by their numbers. */
export function protobufIncompatibilities(
  reader: { readonly file: DescFile; readonly registry: Registry },
  writer: DescFile,
  sides: Sides,
): string[] {
  const ours = reader.file.proto.package
  const theirs = writer.proto.package
  if (ours !== theirs) return [`package: ${sides.reader} has "${ours}", and ${sides.writer} has "${theirs}"`]

  const faults: string[] = []
  // Imported messages join as fields lead to them: a reference may now name another version.
  const messages = new Set([...nestedTypes(writer)].filter(type => type.kind === 'message'))
  for (const written of messages) {
    const read = reader.registry.getMessage(written.typeName)
    if (read === undefined) {
      if (written.file === writer)
        faults.push(`${written.typeName}: ${sides.reader} lacks this message of ${sides.writer}`)
      continue
    }
    faults.push(...fieldFaults(read, written, sides), ...oneofFaults(read, written, sides))
    if (faults.length >= FAULTS_MAX) break
    for (const { message } of written.fields) if (message !== undefined) messages.add(message)
  }
  return faults.slice(0, FAULTS_MAX)
}

function fieldFaults(reader: DescMessage, writer: DescMessage, sides: Sides): string[] {
  const ours = byNumber(reader)
  const theirs = byNumber(writer)
  const faults = [...new Map([...theirs, ...ours])].flatMap(([number, { name }]) => {
    const read = ours.get(number)
    const written = theirs.get(number)
    const path = `${reader.typeName}.${name} (${number})`
    if (isRequired(read) !== isRequired(written)) {
      const [has, lacks] = isRequired(read) ? [sides.reader, sides.writer] : [sides.writer, sides.reader]
      return `${path}: it is required in ${has}, and not in ${lacks}`
    }
    if (read === undefined || written === undefined || encodingOf(read) === encodingOf(written)) return []
    return `${path}: ${sides.reader} has ${typeText(read)}, and ${sides.writer} writes ${typeText(written)}`
  })
  return faults.slice(0, FAULTS_MAX)
}

function oneofFaults(reader: DescMessage, writer: DescMessage, sides: Sides): string[] {
  const theirs = byNumber(writer)
  const namesakes = new Map(writer.oneofs.map(oneof => [oneof.name, oneof]))
  const faults = reader.oneofs.flatMap(({ name, fields }) => {
    const path = `${reader.typeName}.${name}`
    const numbers = new Set(fields.map(({ number }) => number))
    const written = fields.flatMap(({ number }) => theirs.get(number) ?? [])
    // No record has the name of a oneof. So one that was renamed is known by its fields.
    const earlier = new Set([namesakes.get(name), ...written.map(({ oneof }) => oneof)])
    const lost = [...earlier]
      .flatMap(oneof => oneof?.fields ?? [])
      .filter(({ number }) => !numbers.has(number))
    const apart = [...Map.groupBy(written, field => field.oneof ?? field).values()].map(
      ([field]) => field!.name,
    )
    return [
      ...lost.map(
        field =>
          `${path}: in ${sides.reader} this oneof lacks ${field.name} (${field.number}) of ${sides.writer}`,
      ),
      ...(apart.length > 1
        ? [
            `${path}: ${sides.writer} may write both ${apart[0]} and ${apart[1]}, and ${sides.reader} keeps one`,
          ]
        : []),
    ]
  })
  return faults.slice(0, FAULTS_MAX)
}

function byNumber(message: DescMessage): Map<number, DescField> {
  return new Map(message.fields.map(field => [field.number, field]))
}

function isRequired(field: DescField | undefined): boolean {
  return field?.presence === Presence.LEGACY_REQUIRED
}

/** Returns a text that is equal for two fields if they can read each other. */
function encodingOf(field: DescField): string {
  const groupOf = (type: string): string => GROUPS.find(group => group.includes(type))?.[0] ?? type
  const value = field.message?.typeName ?? groupOf(field.enum ? 'int32' : scalarName(field.scalar!))
  if (field.fieldKind === 'map') return `map ${groupOf(scalarName(field.mapKey))} ${value}`
  if (field.message !== undefined) return `${field.delimitedEncoding ? 'group' : 'message'} ${value}`
  // A list of numbers may be packed, which a single number cannot read.
  return field.fieldKind === 'list' && value !== 'string' ? `repeated ${value}` : value
}

function typeText(field: DescField): string {
  const value = (field.message ?? field.enum)?.typeName ?? scalarName(field.scalar!)
  if (field.fieldKind === 'map') return `map<${scalarName(field.mapKey)}, ${value}>`
  return `${field.fieldKind === 'list' ? 'repeated ' : ''}${field.message && field.delimitedEncoding ? 'group ' : ''}${value}`
}
