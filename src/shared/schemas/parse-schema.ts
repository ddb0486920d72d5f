import { AvroSchema } from './avro/avro-schema.ts'
import { JsonSchema } from './json/json-schema.ts'
import { ProtobufSchema } from './protobuf/protobuf-schema.ts'
import { invalidSchema, type Schema, type SchemaSource } from './schema.ts'

const FORMATS = { AVRO: AvroSchema, JSON: JsonSchema, PROTOBUF: ProtobufSchema }

/** Throws `INVALID_SCHEMA` with the place and the cause. */
export function parseSchema({ type, text, imports }: SchemaSource): Schema {
  if (text.trim() === '') throw invalidSchema('the schema is empty')
  return new FORMATS[type]({
    type,
    text: withoutMark(text),
    imports: imports.map(({ name, text }) => ({ name, text: withoutMark(text) })),
  })
}

function withoutMark(text: string): string {
  return text.replace(/^\ufeff/, '')
}
