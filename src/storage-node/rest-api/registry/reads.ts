import { DmqError } from 'dmq-wire/base/errors'
import type { Caller } from 'dmq-wire/security/caller'
import { TextParts } from '../../../shared/http/answer.ts'
import {
  type RegistryQuery,
  SCHEMA_TYPES,
  type SchemaVersion,
} from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { plainSubject, seesSubject } from '../../../shared/protocol/rest/subject-rights.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { quoted } from '../../../shared/schemas/schema.ts'
import { propertiesOf } from '../../registry/annotations.ts'
import { contentOf, isInContext } from '../../registry/stored.ts'
import type { Subjects } from '../../registry/subjects.ts'
import { unsupportedReport } from '../../registry/unsupported-report.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { isListed, isSet, pageOf, subjectIn, unknownContext, versionIn, wantsDeleted } from './parameters.ts'

type ById = Call<{ id: string }, RegistryQuery>
type ByVersion = Call<{ subject: string; version: string }, RegistryQuery>

const OTHER_FORMATS = { AVRO: 'resolved', PROTOBUF: 'serialized', JSON: undefined } as const

export const READS = [
  storageEndpoint(routes.listContexts, (_context, { query }) => pageOf(['.'], query)),
  storageEndpoint(routes.listSchemaTypes, () => SCHEMA_TYPES),
  storageEndpoint(routes.registryIdentity, ({ node: { clusterId } }) => ({
    scope: {
      path: [],
      clusters: { 'kafka-cluster': clusterId, 'schema-registry-cluster': 'schema-registry' },
    },
    id: '',
  })),

  storageEndpoint(routes.listUnsupported, async ({ registry, security }, { caller }) => {
    const access = security.accessOf(caller)
    return unsupportedReport((await registry.current()).subjects, subject => seesSubject(access, subject))
  }),

  storageEndpoint(routes.listSubjects, async (context, { query, caller }) => {
    const { subjects } = await context.registry.current()
    const isWanted = (name: string): boolean =>
      isListed({ deleted: subjects.versions(name).length === 0 }, query)
    return pageOf(namesFor(context, subjects, query, caller).filter(isWanted), query)
  }),
  storageEndpoint(routes.listSchemas, async (context, { query, caller }) => {
    const { subjects } = await context.registry.current()
    const all = namesFor(context, subjects, query, caller).flatMap(name =>
      subjects
        .versions(name, true)
        .filter(version => isListed(version, query))
        .slice(isSet(query.latestOnly) ? -1 : 0),
    )
    return new TextParts(listText(pageOf(all, query).map(shown)))
  }),

  storageEndpoint(routes.showSchema, schemaById),
  storageEndpoint(routes.showSchemaByGuid, async (context, call) => {
    const found = await bestWithId(context, call)
    return { id: found.id, guid: found.guid, ...contentOf(found) }
  }),
  storageEndpoint(routes.listIdsOfGuid, async (context, call) => {
    const ids = new Set((await visibleWithId(context, call)).map(({ id }) => id))
    return Array.from(ids, id => ({ context: '.', id }))
  }),
  storageEndpoint(routes.showSchemaText, async (context, call) => (await bestWithId(context, call)).schema),
  storageEndpoint(routes.listSubjectsOfSchema, async (context, call) =>
    pageOf([...new Set((await holders(context, call)).map(({ subject }) => subject))].sort(), call.query),
  ),
  storageEndpoint(routes.listVersionsOfSchema, async (context, call) =>
    pageOf(await holders(context, call), call.query).map(({ subject, version }) => ({ subject, version })),
  ),

  storageEndpoint(routes.listSubjectVersions, async ({ registry }, { params, query: given }) => {
    const isNegated = isSet(given.deletedAsNegative)
    const query = isNegated ? { ...given, deleted: 'true' } : given
    const versions = (await registry.current()).subjects.existing(subjectIn(params), wantsDeleted(query))
    return pageOf(
      versions.filter(version => isListed(version, query)),
      query,
    ).map(({ version, deleted }) => (deleted && isNegated ? -version : version))
  }),
  storageEndpoint(routes.showSubjectVersion, async (context, call) =>
    formatted(context, await versionOf(context, call), call.query),
  ),
  storageEndpoint(routes.showVersionWithMetadata, async (context, { params, query }) => {
    const subject = subjectIn(params)
    const keys = [query.key ?? []].flat()
    const values = [query.value ?? []].flat()
    if (keys.length !== values.length)
      throw new DmqError(
        'INVALID_REQUEST',
        `the query has ${keys.length} of key and ${values.length} of value; expected a value for each key`,
      )
    const found = (await context.registry.current()).subjects
      .existing(subject, wantsDeleted(query))
      .findLast(version => keys.every((key, i) => propertiesOf(version)[key] === values[i]))
    if (found !== undefined) return formatted(context, found, query)
    const wanted = Object.fromEntries(keys.map((key, i) => [key, values[i]]))
    throw new DmqError(
      'UNKNOWN_SCHEMA',
      `no version of ${quoted(subject)} has the metadata ${quoted(wanted)}`,
    )
  }),
  storageEndpoint(
    routes.showSubjectVersionText,
    async (context, call) => (await formatted(context, await versionOf(context, call), call.query)).schema,
  ),
  storageEndpoint(routes.listReferrers, async (context, call) => {
    const version = await versionOf(context, call)
    const access = context.security.accessOf(call.caller)
    const users = context.registry.known
      .referrers(version)
      .filter(
        user => isListed(user, call.query) && !isInContext(user.subject) && seesSubject(access, user.subject),
      )
    return pageOf(
      [...new Set(users.map(({ id }) => id))].sort((a, b) => a - b),
      call.query,
    )
  }),
]

/** Returns a version as the API shows it, with its schema in the format that the request asks for. */
export async function formatted(
  { registry }: StorageContext,
  version: SchemaVersion,
  { format }: RegistryQuery,
): Promise<SchemaVersion> {
  const other = OTHER_FORMATS[version.schemaType]
  if (other === undefined || format !== other) return shown(version)
  return {
    ...shown(version),
    schema: await registry.formats.call(other, registry.known.sourceOf(version)),
  }
}

function shown({ deleted, ...version }: SchemaVersion): SchemaVersion {
  return deleted ? { ...version, deleted } : version
}

/** Some clients put `:*:` before a prefix, for all contexts. */
function namesFor(
  { security }: StorageContext,
  subjects: Subjects,
  { subjectPrefix = '' }: RegistryQuery,
  caller: Caller,
): string[] {
  const access = security.accessOf(caller)
  const prefix = subjectPrefix.replace(/^:[*.]:/, '')
  return subjects.names(true).filter(name => name.startsWith(prefix) && seesSubject(access, name))
}

function* listText(items: readonly object[]): Generator<string> {
  yield '['
  for (const [i, item] of items.entries()) yield `${i > 0 ? ',' : ''}${JSON.stringify(item)}`
  yield ']'
}

/** The references of a schema are asked for by version, and must resolve for as long as the schema is served. */
async function versionOf({ registry }: StorageContext, { params, query }: ByVersion): Promise<SchemaVersion> {
  const subject = subjectIn(params)
  const wanted = versionIn(params)
  const { subjects } = await registry.current()
  const stored = wanted === 'latest' ? undefined : subjects.at({ subject, version: wanted })
  return subjects.version(
    subject,
    wanted,
    wantsDeleted(query) || (stored !== undefined && subjects.referrers(stored).length > 0),
  )
}

/** Returns the versions with this id that the caller may see. Throws if there are none. */
async function visibleWithId(
  { registry, security }: StorageContext,
  { params: { id }, query: { subject = '' }, caller }: ById,
): Promise<IteratorObject<SchemaVersion>> {
  if (isInContext(plainSubject(subject))) throw unknownContext(subject)
  const versions = await registry.withId(/^\d{1,10}$/.test(id) ? Number(id) : id.toLowerCase())
  if (versions.size === 0) throw new DmqError('UNKNOWN_SCHEMA', `schema ${quoted(id)} was not found`)
  const access = security.accessOf(caller)
  const visible = () => versions.values().filter(({ subject }) => seesSubject(access, subject))
  if (visible().next().done)
    throw new DmqError(
      'TOPIC_AUTHORIZATION_FAILED',
      `${caller.principal} may describe no topic whose subject has schema ${quoted(id)}`,
    )
  return visible()
}

/** Of the versions with this id, returns the best: of the subject that the request names, and not deleted. */
async function bestWithId(context: StorageContext, call: ById): Promise<SchemaVersion> {
  const named = plainSubject(call.query.subject ?? '')
  const all = (await visibleWithId(context, call)).toArray()
  const own = all.filter(({ subject }) => subject === named)
  // A topic of another registry may have two schemas with one id. The earlier one is the id's, unless a subject says otherwise.
  const versions = own.length > 0 ? own.reverse() : all.filter(({ schema }) => schema === all[0]!.schema)
  return formatted(context, versions.find(({ deleted }) => !deleted) ?? versions[0]!, call.query)
}

async function schemaById(context: StorageContext, call: ById) {
  const found = await bestWithId(context, call)
  const { id, guid, subject, version } = found
  const maxId = isSet(call.query.fetchMaxId)
    ? (await context.registry.current()).subjects.highestId
    : undefined
  return { id, guid, subject, version, ...contentOf(found), maxId }
}

async function holders(context: StorageContext, call: ById): Promise<SchemaVersion[]> {
  await context.registry.current()
  return (await visibleWithId(context, call)).filter(version => isListed(version, call.query)).toArray()
}
