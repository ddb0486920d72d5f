import { DmqError } from '../../../shared/base/errors.ts'
import { TextParts } from '../../../shared/http/answer.ts'
import {
  type RegistryQuery,
  SCHEMA_TYPES,
  type SchemaVersion,
} from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { seesSubject } from '../../../shared/protocol/rest/subject-rights.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { quoted } from '../../../shared/schemas/schema.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { contentOf } from '../../registry/stored.ts'
import type { Subjects } from '../../registry/subjects.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { isListed, isSet, pageOf, subjectIn, versionIn, wantsDeleted } from './parameters.ts'

type ById = Call<{ id: string }, RegistryQuery>
type ByVersion = Call<{ subject: string; version: string }, RegistryQuery>

export const READS = [
  storageEndpoint(routes.listContexts, () => ['.']),
  storageEndpoint(routes.listSchemaTypes, () => SCHEMA_TYPES),
  storageEndpoint(routes.registryIdentity, ({ broker: { clusterId } }) => ({
    scope: {
      path: [],
      clusters: { 'kafka-cluster': clusterId, 'schema-registry-cluster': 'schema-registry' },
    },
    id: '',
  })),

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
  storageEndpoint(routes.showSchemaByGuid, schemaById),
  storageEndpoint(routes.showSchemaText, async (context, call) => (await schemaById(context, call)).schema),
  storageEndpoint(routes.listSubjectsOfSchema, async (context, call) =>
    pageOf([...new Set((await holders(context, call)).map(({ subject }) => subject))].sort(), call.query),
  ),
  storageEndpoint(routes.listVersionsOfSchema, async (context, call) =>
    pageOf(await holders(context, call), call.query).map(({ subject, version }) => ({ subject, version })),
  ),

  storageEndpoint(routes.listSubjectVersions, async ({ registry }, { params, query }) => {
    const versions = (await registry.current()).subjects.existing(subjectIn(params), wantsDeleted(query))
    return pageOf(
      versions.filter(version => isListed(version, query)),
      query,
    ).map(({ version }) => version)
  }),
  storageEndpoint(routes.showSubjectVersion, async (context, call) =>
    formatted(context, await versionOf(context, call), call.query),
  ),
  storageEndpoint(
    routes.showSubjectVersionText,
    async (context, call) => (await formatted(context, await versionOf(context, call), call.query)).schema,
  ),
  storageEndpoint(routes.listReferrers, async (context, call) => {
    const version = await versionOf(context, call)
    const access = context.security.accessOf(call.caller)
    const users = context.registry.known
      .referrers(version)
      .filter(user => !user.deleted && seesSubject(access, user.subject))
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
  if (format !== 'serialized' || version.schemaType !== 'PROTOBUF') return shown(version)
  return {
    ...shown(version),
    schema: await registry.formats.call('serialized', registry.known.sourceOf(version)),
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
  const [access, prefix] = [security.accessOf(caller), subjectPrefix.replace(/^:[*.]:/, '')]
  return subjects.names(true).filter(name => name.startsWith(prefix) && seesSubject(access, name))
}

function* listText(items: readonly object[]): Generator<string> {
  yield '['
  for (const [i, item] of items.entries()) yield `${i > 0 ? ',' : ''}${JSON.stringify(item)}`
  yield ']'
}

/** The references of a schema are asked for by version, and must resolve for as long as the schema is served. */
async function versionOf({ registry }: StorageContext, { params, query }: ByVersion): Promise<SchemaVersion> {
  const [subject, wanted] = [subjectIn(params), versionIn(params)]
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
  { params: { id }, caller }: ById,
): Promise<IteratorObject<SchemaVersion>> {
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

async function schemaById(context: StorageContext, call: ById) {
  const [first] = await visibleWithId(context, call)
  const version = await formatted(context, first!, call.query)
  return { id: version.id, guid: version.guid, ...contentOf(version) }
}

async function holders(context: StorageContext, call: ById): Promise<SchemaVersion[]> {
  await context.registry.current()
  return (await visibleWithId(context, call)).filter(version => isListed(version, call.query)).toArray()
}
