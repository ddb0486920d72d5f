import { InvalidArgumentError } from 'commander'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { contentOf } from 'dmq-wire/rest/record-line'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import type { SchemaContent } from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Outcome } from '../../../shared/schemas/formats.ts'
import type { SchemaSource } from '../../../shared/schemas/schema.ts'
import { PARTS, type Part, withSchemaId } from '../../../shared/schemas/wire.ts'
import type { LineReader } from '../records/line-records.ts'

/** The flags of `dmq produce` that name schemas: `latest` of the topic's subject, or an id. */
export type SchemaFlags = {
  readonly schema?: string
  readonly keySchema?: string
  readonly message?: string
  readonly keyMessage?: string
}

type Encoder = (json: string) => Outcome<Buffer>

export function schemaChoice(text: string): string {
  if (/^(latest|\d{1,10})$/.test(text)) return text
  throw new InvalidArgumentError('Expected latest, or the id of a schema. dmq schema register takes a file.')
}

/** Returns a reader whose keys and values are encoded from JSON. Null stays null, and a blank line has no record. */
export async function encodingLines(
  read: LineReader,
  client: RestClient,
  topic: string,
  flags: SchemaFlags,
): Promise<LineReader> {
  const encoders: Partial<Record<Part, Encoder>> = {}
  if (flags.keySchema !== undefined)
    encoders.key = await encoderOf(client, `${topic}-key`, flags.keySchema, flags.keyMessage)
  if (flags.schema !== undefined)
    encoders.value = await encoderOf(client, `${topic}-value`, flags.schema, flags.message)
  if (Object.keys(encoders).length === 0) return read

  return (line, isFirst) => {
    const record = read(line, isFirst)
    if (record === null || typeof record === 'string') return record
    if (line.toString().trim() === '') return null
    const encoded = { ...record }
    for (const part of PARTS) {
      const content = record[part]
      const encode = encoders[part]
      if (content == null || encode === undefined) continue
      if (typeof content !== 'string') return `the ${part} is not UTF-8; expected JSON`
      const outcome = encode(content)
      // Most keys are strings, and people type them without quotes.
      const result =
        'fault' in outcome && part === 'key' && !/^\s*["{[]/.test(content)
          ? encode(JSON.stringify(content))
          : outcome
      if ('fault' in result) return `the ${part} does not fit its schema: ${result.fault}`
      encoded[part] = contentOf(result.value)
    }
    return encoded
  }
}

async function encoderOf(
  client: RestClient,
  subject: string,
  choice: string,
  message?: string,
): Promise<Encoder> {
  const stored =
    choice === 'latest'
      ? await client.call(routes.showSubjectVersion, { params: { subject, version: 'latest' } })
      : await client.call(routes.showSchema, { params: { id: choice } })
  if (message !== undefined && stored.schemaType !== 'PROTOBUF')
    throw new RequestFailed(
      'USAGE',
      `only Protobuf has messages, and schema ${stored.id} is ${stored.schemaType}`,
    )
  const source = await sourceOf(client, stored)
  // No other command needs the formats, and they take a while to load.
  const formats = new (await import('../../../shared/schemas/formats.ts')).Formats()
  return json => {
    const [outcome] = formats.encode(source, [json], message)
    return 'value' in outcome! ? { value: withSchemaId(stored.id, outcome.value) } : outcome!
  }
}

async function sourceOf(client: RestClient, root: SchemaContent): Promise<SchemaSource> {
  const imports: { name: string; text: string }[] = []
  const seen = new Set<string>()
  const addReferences = async ({ references = [] }: SchemaContent): Promise<void> => {
    for (const { name, subject, version } of references) {
      if (seen.size === seen.add(`${version} ${subject} ${name}`).size) continue
      const imported = await client.call(routes.showSubjectVersion, {
        params: { subject, version: `${version}` },
      })
      await addReferences(imported)
      imports.push({ name, text: imported.schema })
    }
  }
  await addReferences(root)
  return { type: root.schemaType, text: root.schema, imports }
}
