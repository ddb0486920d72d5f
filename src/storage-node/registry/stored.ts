import { md5 } from '../../shared/io/fingerprint.ts'
import {
  LEVELS,
  type Level,
  SCHEMA_TYPES,
  type SchemaContent,
  type SchemaVersion,
} from '../../shared/protocol/rest/registry-schemas.ts'
import { guidText } from '../../shared/schemas/wire.ts'

// The records of the topic are those of Confluent's registry, so that a copy of its topic opens here, and ours opens there.
// Keys and values are JSON. A record without a value removes its key.

export type StoredRecord = { readonly key: string; readonly value: string | null }

export type Config = {
  readonly compatibilityLevel?: Level
  readonly normalize?: boolean
  readonly validateNewSchemas?: boolean
}

/** Settings of Confluent's registry that would have no effect here. */
export const UNSUPPORTED_SETTINGS: readonly string[] = [
  'alias',
  'aliasForDeks',
  'compatibilityGroup',
  'compatibilityPolicy',
  'defaultMetadata',
  'defaultRuleSet',
  'overrideMetadata',
  'overrideRuleSet',
  'validateFields',
  'validateRules',
]

export function unsupportedSettingsIn(config: Readonly<Record<string, unknown>>): string[] {
  return UNSUPPORTED_SETTINGS.filter(name => config[name])
}

/** True for `:.staging:orders-value`. Each context of Confluent's registry counts its own ids. */
export function isInContext(subject: string | null): boolean {
  return subject?.startsWith(':.') === true
}

/** A record's key and value as JSON. Undefined: it is not an object. */
export type Fields = {
  readonly key: Record<string, unknown> | undefined
  readonly value: Record<string, unknown> | null | undefined
}

/** Karapace deletes with an empty value instead of a tombstone. */
export function fieldsOf({ key, value }: StoredRecord): Fields {
  return { key: parseObject(key), value: value === null || value === '' ? null : parseObject(value) }
}

/** What a record says. `subject` null: it is about the whole registry. `value` null: it is removed. */
export type Entry =
  | {
      readonly type: 'SCHEMA'
      readonly subject: string
      readonly version: number
      readonly value: SchemaVersion | null
    }
  | { readonly type: 'CONFIG'; readonly subject: string | null; readonly value: Config | null }
  | {
      readonly type: 'MODE'
      readonly subject: string | null
      readonly value: { readonly mode: string } | null
    }
  /** Soft-deletes the versions up to this one. */
  | {
      readonly type: 'DELETE_SUBJECT'
      readonly subject: string
      readonly value: { readonly version: number } | null
    }
  /** Removes the soft-deleted versions. DMQ does not write it. */
  | { readonly type: 'CLEAR_SUBJECT'; readonly subject: string | null; readonly value: object | null }
  /** Other registries skip it. Ours keeps the highest id in one, so that no deletion frees an id. */
  | {
      readonly type: 'NOOP'
      readonly subject: string | null
      readonly value: { readonly highestId?: number } | null
    }

/** The subject in the key of our NOOP record. Without one, the NOOP records of other registries would replace it. */
export const HIGHEST_ID = 'dmq.highest.id'

export function recordOf(entry: Entry): StoredRecord {
  const { type: keytype, subject } = entry
  const key =
    entry.type === 'SCHEMA'
      ? { keytype, subject, version: entry.version, magic: 1 }
      : { keytype, subject, magic: 0 }
  const value = entry.value && { ...(subject !== null && { subject }), ...entry.value }
  return { key: JSON.stringify(key), value: value && JSON.stringify(value) }
}

/** Null: it is no record of a registry, or of a kind that DMQ does not know. */
export function entryOf({ key, value }: Fields): Entry | null {
  if (key === undefined || value === undefined) return null
  const { keytype: type, subject = null, version } = key
  if (subject !== null && typeof subject !== 'string') return null

  if (type === 'SCHEMA' && subject !== null && isId(version)) {
    const stored = value && versionIn(value, subject, version)
    return stored === undefined ? null : { type, subject, version, value: stored }
  }
  // Karapace writes the version -1 for a subject without live versions.
  if (type === 'DELETE_SUBJECT' && subject !== null && (value === null || Number.isInteger(value.version)))
    return { type, subject, value: value as { version: number } | null }
  if (type === 'CONFIG') return { type, subject, value: value && configIn(value) }
  if (type === 'MODE' || type === 'CLEAR_SUBJECT' || type === 'NOOP') return { type, subject, value } as Entry
  return null
}

function configIn({
  compatibilityLevel: given,
  normalize,
  validateNewSchemas,
}: Record<string, unknown>): Config {
  const compatibilityLevel = LEVELS.find(level => level === given)
  return {
    ...(compatibilityLevel && { compatibilityLevel }),
    ...(typeof normalize === 'boolean' && { normalize }),
    ...(typeof validateNewSchemas === 'boolean' && { validateNewSchemas }),
  }
}

function versionIn(
  value: Record<string, unknown>,
  subject: string,
  version: number,
): SchemaVersion | undefined {
  const { id, guid, schema, metadata, ruleSet } = value
  const schemaType = SCHEMA_TYPES.find(type => type === (value.schemaType ?? 'AVRO'))
  const references = value.references ?? []
  if (!isId(id) || typeof schema !== 'string' || schemaType === undefined || !isReferences(references))
    return undefined
  const content = contentOf({ schemaType, schema, references, metadata, ruleSet })
  return {
    subject,
    version,
    id,
    guid: typeof guid === 'string' ? guid : guidOf(content),
    ...content,
    deleted: value.deleted === true,
  }
}

/** Returns the fields of a schema itself, without those that are empty. */
export function contentOf({
  schemaType,
  schema,
  references,
  metadata,
  ruleSet,
}: SchemaContent): SchemaContent {
  return {
    schemaType,
    ...(references?.length && {
      references: references.map(({ name, subject, version }) => ({ name, subject, version })),
    }),
    ...(metadata != null && { metadata }),
    ...(ruleSet != null && { ruleSet }),
    schema,
  }
}

/** Returns the MD5 of the content. For a schema without metadata and rules it is the GUID that Confluent's registry gives. */
export function guidOf({ schema, references = [], metadata, ruleSet }: SchemaContent): string {
  const int32 = (number: number): Uint8Array => Uint8Array.of(number >> 24, number >> 16, number >> 8, number)
  const annotations = [metadata, ruleSet].flatMap(json => (json === undefined ? [] : JSON.stringify(json)))
  return guidText(
    md5([schema, ...references.flatMap(one => [one.name, one.subject, int32(one.version)]), ...annotations]),
  )
}

export function isId(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) < 2 ** 31
}

export function isReferences(value: unknown): value is NonNullable<SchemaContent['references']> {
  return (
    Array.isArray(value) &&
    value.every(
      one =>
        typeof one?.name === 'string' && typeof one.subject === 'string' && Number.isInteger(one.version),
    )
  )
}

function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    const value = JSON.parse(text)
    return typeof value === 'object' && value !== null ? value : undefined
  } catch {
    return undefined
  }
}
