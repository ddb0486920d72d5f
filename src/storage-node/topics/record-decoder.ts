import { DmqError } from 'dmq-wire/base/errors'
import type { Decoded } from 'dmq-wire/rest/record-schemas'
import type { SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { DecodedJson, Outcome } from '../../shared/schemas/formats.ts'
import type { Path } from '../../shared/schemas/quantities.ts'
import { PARTS, type Part, payloadOf, type SchemaId, schemaIdOf } from '../../shared/schemas/wire.ts'
import type { Registry } from '../registry/registry.ts'
import type { TopicRecord } from './topic-record.ts'

/** Returns the same records, with `decoded` where a key or a value names a schema. */
export type Decode = (records: readonly TopicRecord[]) => Promise<TopicRecord[]>

/** A reader does not wait long for the registry: it can show the bytes. */
const PATIENCE_MS = 1_000
/** Limit for the JSON of the records that are decoded together, which have some hundred KiB or are one. */
const LENGTH_MAX = 32 * 1024 * 1024

/** A key or a value that names a schema. */
type Named = { readonly index: number; readonly part: Part; readonly id: SchemaId }

/** `paths`: those that a search compares in values. `known`: the caller has asked the registry for the schemas that are new. */
export function decoderOf(
  registry: Registry,
  sees: (subject: string) => boolean,
  topic: string,
  paths: readonly Path[] = [],
  schemas: 'current' | 'known' = 'current',
): Decode {
  return async records => {
    const named = records.flatMap((record, index) =>
      PARTS.flatMap(part => {
        const id = record[part] === null ? null : schemaIdOf(record, part)
        return id === null ? [] : { index, part, id }
      }),
    )
    const isUnknown = schemas === 'current' && named.some(({ id }) => registry.known.withId(id).size === 0)
    const outage = isUnknown ? await registry.current(PATIENCE_MS).then(() => null, faultOf) : null

    const all = records.map(record => ({ ...record }))
    const note = ({ index, part }: Named, one: Decoded): void => {
      all[index]!.decoded = { ...all[index]!.decoded, [part]: one }
    }
    const budget = { length: LENGTH_MAX }
    for (const some of Map.groupBy(named, ({ part, id }) => `${part} ${id}`).values()) {
      const { id, part } = some[0]!
      const stored = versionFor(registry.known.withId(id), `${topic}-${part}`, sees)
      if (stored === undefined) {
        const isHidden = registry.known.withId(id).size > 0
        const error = isHidden
          ? `you may not read schema ${id}`
          : (outage?.fault ?? `the registry has no schema ${id}`)
        for (const one of some) note(one, { error })
        continue
      }
      const { subject, version, schemaType } = stored
      const payloads = some.map(one => new Uint8Array(payloadOf(records[one.index]!, part)))
      const outcomes = await decodeAll(registry, stored, payloads, part === 'value' ? paths : [], budget)
      for (const [i, one] of some.entries()) {
        const outcome = outcomes[i]!
        if ('fault' in outcome) note(one, { error: `it does not fit schema ${stored.id}: ${outcome.fault}` })
        else {
          const { json, quantities } = outcome.value
          note(one, { id: stored.id, subject, version, schemaType, json })
          if (quantities.length > 0) all[one.index]!.quantities = quantities
        }
      }
    }
    return all
  }
}

/** One schema can stand under many subjects. That of the topic says most. */
function versionFor(
  versions: ReadonlySet<SchemaVersion>,
  own: string,
  sees: (subject: string) => boolean,
): SchemaVersion | undefined {
  const visible = [...versions].filter(({ subject }) => sees(subject))
  return visible.findLast(({ subject }) => subject === own) ?? visible[0]
}

async function decodeAll(
  registry: Registry,
  schema: SchemaVersion,
  payloads: readonly Uint8Array[],
  paths: readonly Path[],
  budget: { length: number },
): Promise<Outcome<DecodedJson>[]> {
  const outcomes: Outcome<DecodedJson>[] = []
  let rest = { fault: 'the records beside it make too much JSON; read it alone' }
  try {
    const source = registry.known.sourceOf(schema)
    while (outcomes.length < payloads.length && budget.length > 0)
      for (const outcome of await registry.formats.call(
        'decode',
        source,
        payloads.slice(outcomes.length),
        paths,
      )) {
        outcomes.push(outcome)
        if ('value' in outcome) budget.length -= outcome.value.json.length
      }
  } catch (error) {
    rest = faultOf(error)
  }
  return payloads.map((_, i) => outcomes[i] ?? rest)
}

function faultOf(error: unknown): { fault: string } {
  if (error instanceof DmqError) return { fault: error.message }
  throw error
}
