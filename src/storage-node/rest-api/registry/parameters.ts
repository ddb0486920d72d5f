import { DmqError } from 'dmq-wire/base/errors'
import {
  type RegistryQuery,
  SCHEMA_TYPES,
  type SchemaBody,
  type SchemaContent,
  type SchemaVersion,
} from '../../../shared/protocol/rest/registry-schemas.ts'
import { plainSubject } from '../../../shared/protocol/rest/subject-rights.ts'
import { invalidSchema, quoted } from '../../../shared/schemas/schema.ts'
import type { Registration } from '../../registry/register.ts'
import { contentOf } from '../../registry/stored.ts'

/** Confluent's registry keeps the first two for itself, and no URL can hold the others. */
const RESERVED = ['__GLOBAL', '__EMPTY', '', '.', '..']

/** Fields of a registration that change the tags in a schema. To ignore one would leave a field without its rules. */
const TAG_CHANGES = ['schemaTagsToAdd', 'schemaTagsToRemove', 'propagateSchemaTags']

export function isSet(flag: string | undefined): boolean {
  return flag?.toLowerCase() === 'true'
}

export function subjectIn({ subject: given }: { readonly subject: string }): string {
  const subject = plainSubject(given)
  if (/^:[.*]/.test(subject)) throw unknownContext(subject)
  if (RESERVED.includes(subject) || /\p{Cc}/u.test(subject))
    throw new DmqError(
      'INVALID_SUBJECT',
      `${quoted(subject)} cannot be a subject; expected a name such as orders-value`,
    )
  return subject
}

export function unknownContext(subject: string): DmqError {
  return new DmqError(
    'INVALID_SUBJECT',
    `subject ${quoted(subject)} names a context, and DMQ has only the default one`,
  )
}

export function versionIn({ version }: { readonly version: string }): number | 'latest' {
  if (version.toLowerCase() === 'latest' || version === '-1') return 'latest'
  if (/^[1-9]\d{0,9}$/.test(version) && Number(version) < 2 ** 31) return Number(version)
  throw new DmqError(
    'INVALID_SCHEMA_VERSION',
    `the version is ${quoted(version)}; expected a number from 1 on, or latest`,
  )
}

/** Clients send 0 or -1 for an id or a version that they leave to the registry. */
export function parseRegistration(call: {
  readonly params: { readonly subject: string }
  readonly query: RegistryQuery
  readonly body: SchemaBody
}): Registration {
  const given = (number: number | null | undefined): number | undefined =>
    (number ?? 0) > 0 ? number! : undefined
  const { id, version } = call.body
  const tagging = TAG_CHANGES.find(name =>
    [(call.body as Record<string, unknown>)[name]].flat().some(Boolean),
  )
  if (tagging !== undefined)
    throw invalidSchema(`${tagging} is not supported; write the tags into the schema, or into metadata.tags`)
  const keepsSchema = !call.body.schema && (call.body.metadata ?? call.body.ruleSet) != null
  return {
    subject: subjectIn(call.params),
    content: contentIn(call.body, keepsSchema),
    normalize: isSet(call.query.normalize),
    id: given(id),
    version: given(version),
    force: isSet(call.query.force),
    keepsSchema,
  }
}

function contentIn(
  { schemaType: type, schema, references, metadata, ruleSet }: SchemaBody,
  keepsSchema: boolean,
): SchemaContent {
  const schemaType = SCHEMA_TYPES.find(known => known === (type || 'AVRO').toUpperCase())
  if (schemaType === undefined)
    throw invalidSchema(`schemaType is ${quoted(type)}; expected one of ${SCHEMA_TYPES.join(', ')}`)
  if (!keepsSchema && (!schema?.isWellFormed() || schema === ''))
    throw invalidSchema('"schema" is missing; expected the schema as a string of Unicode')
  const plain = (references ?? []).map(reference => ({
    ...reference,
    subject: plainSubject(reference.subject),
  }))
  return contentOf({ schemaType, schema: schema ?? '', references: plain, metadata, ruleSet })
}

/** Returns whether the request lists this version, by whether it is soft-deleted. */
export function isListed({ deleted }: Pick<SchemaVersion, 'deleted'>, query: RegistryQuery): boolean {
  return isSet(query.deletedOnly) ? deleted === true : !deleted || isSet(query.deleted)
}

export function wantsDeleted(query: RegistryQuery): boolean {
  return isSet(query.deleted) || isSet(query.deletedOnly)
}

export function pageOf<T>(all: readonly T[], { offset = 0, limit = -1 }: RegistryQuery): T[] {
  const start = Math.max(0, offset)
  return all.slice(start, limit < 0 ? undefined : start + limit)
}
