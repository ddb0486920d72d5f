import { type Command, InvalidArgumentError, Option } from 'commander'
import { FatalError } from 'dmq-wire/base/errors'
import { requireTextFile } from 'dmq-wire/io/text-file'
import {
  type Reference,
  SCHEMA_TYPES,
  type SchemaBody,
} from '../../../shared/protocol/rest/registry-schemas.ts'

export type FileOptions = { readonly type?: string; readonly reference: readonly Reference[] }

/** Adds the options that say how a schema file is meant. */
export function fileOptions(command: Command): Command {
  const types = SCHEMA_TYPES.map(type => type.toLowerCase())
  return command
    .addOption(
      new Option('--type <format>', 'default: by the name of the file, or by its content').choices(types),
    )
    .option(
      '--reference <name=subject[:version]>',
      'a schema that the file uses, by its type name, import path or $ref; may be repeated',
      referenceOf,
      [],
    )
}

export function readSchemaFile(path: string, { type, reference }: FileOptions): SchemaBody {
  const schema = requireTextFile(path)
  if (schema.trim() === '') throw new FatalError(`${path} is empty; expected a schema`)
  return { schema, schemaType: type?.toUpperCase() ?? typeOf(path, schema), references: [...reference] }
}

/** Both Avro and JSON Schema are kept in files that end in `.json`. Only Avro has a `record` or an `enum` with a name. */
function typeOf(path: string, text: string): string {
  if (/\.avsc$/i.test(path)) return 'AVRO'
  if (/\.proto$/i.test(path) || /^\s*(syntax|edition)\s*=|^\s*message\s+\w+\s*\{/m.test(text))
    return 'PROTOBUF'
  return /"type"\s*:\s*"(record|enum|fixed)"|^\s*["[]/.test(text) ? 'AVRO' : 'JSON'
}

function referenceOf(text: string, before: readonly Reference[]): Reference[] {
  const [, name, subject, version = '-1'] = /^([^=]+)=(.+?)(?::(?:(\d{1,9})|latest))?$/s.exec(text) ?? []
  if (name === undefined)
    throw new InvalidArgumentError(
      'Expected name=subject or name=subject:version, such as money.proto=money:2.',
    )
  return [...before, { name, subject: subject!, version: Number(version) }]
}
