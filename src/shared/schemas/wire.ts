// A key or a value names its schema in one of two ways:
//
//   in its bytes    0 | id, int32 | payload
//   in a header     1 | GUID, 16 bytes | Protobuf's message indexes       and its bytes are the payload

export const PARTS = ['key', 'value'] as const
export type Part = (typeof PARTS)[number]

/** A number is an id, and a text is a GUID. */
export type SchemaId = number | string

type Record = Readonly<{ [P in Part]: Buffer | null }> & {
  readonly headers: readonly { readonly name: string; readonly value: Buffer | null }[]
}

export const ID_BYTES = 5
const GUID_BYTES = 17
const HEADERS = { key: '__key_schema_id', value: '__value_schema_id' }

/** Null: the key or the value does not look as if it had a schema. */
export function schemaIdOf(record: Record, part: Part): SchemaId | null {
  const bytes = headerOf(record, part) ?? record[part]
  if (bytes === null) return null
  if (bytes[0] === 0 && bytes.length >= ID_BYTES) return bytes.readInt32BE(1)
  // Text and numbers often begin with the byte 1, and no serializer writes a GUID there.
  const isGuid = bytes !== record[part] && bytes[0] === 1 && bytes.length >= GUID_BYTES
  return isGuid ? guidText(bytes.subarray(1, GUID_BYTES)) : null
}

/** Returns what follows the id, of a key or a value that has one. */
export function payloadOf(record: Record, part: Part): Buffer {
  const header = headerOf(record, part)
  if (header === null) return record[part]!.subarray(ID_BYTES)
  return Buffer.concat([header.subarray(header[0] === 0 ? ID_BYTES : GUID_BYTES), record[part]!])
}

export function withSchemaId(id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(ID_BYTES), payload])
  bytes.writeInt32BE(id, 1)
  return bytes
}

export function guidText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function headerOf({ headers }: Record, part: Part): Buffer | null {
  return headers.length === 0 ? null : (headers.findLast(({ name }) => name === HEADERS[part])?.value ?? null)
}
