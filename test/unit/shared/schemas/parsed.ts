import { parseSchema } from '../../../../src/shared/schemas/parse-schema.ts'
import type { Schema, SchemaType } from '../../../../src/shared/schemas/schema.ts'

const textOf = (schema: unknown): string => (typeof schema === 'string' ? schema : JSON.stringify(schema))

export function parsed(type: SchemaType, schema: unknown, imports: Record<string, unknown> = {}): Schema {
  const named = Object.entries(imports).map(([name, text]) => ({ name, text: textOf(text) }))
  return parseSchema({ type, text: textOf(schema), imports: named })
}

/** Returns why the new schema cannot read the data of the old one. */
export function faults(type: SchemaType, old: unknown, next: unknown): string[] {
  return parsed(type, next).incompatibilities(parsed(type, old), { reader: 'the new', writer: 'the old' })
}
