// The REST API of Confluent's Schema Registry. Storage nodes serve it at their root, and metadata nodes relay it.

import {
  clusterPermission,
  evenIfOpen,
  METADATA_NODES,
  rights,
  textIn,
  type Unchecked,
} from 'dmq-wire/rest/needs'
import { registryRoute, relayed, storageRoute } from 'dmq-wire/rest/route'
import type { Operation, Permission } from 'dmq-wire/security/acl'
import { onCluster } from 'dmq-wire/security/acl'
import Type from 'typebox'
import {
  ConfigAnswer,
  ConfigBody,
  IdParams,
  MetadataQuery,
  ModeBody,
  RegistryQuery as querystring,
  SchemaBody,
  SchemaById,
  SchemaVersion,
  SubjectParams,
  UnsupportedItem,
  Verdict,
  VersionParams,
} from '../registry-schemas.ts'
import { readPermission, settingsPermission, subjectPermission } from '../subject-rights.ts'

const Names = Type.Array(Type.String())
const Numbers = Type.Array(Type.Integer())
const Text = { description: 'the schema itself' }
/** A schema of 1 MiB grows as a string of JSON. */
const SENDS_SCHEMA = { method: 'POST', bodyBytesMax: 4 * 1024 * 1024, isIdempotent: true } as const

const onSubject = (operation: Operation) =>
  rights(({ params }) => [subjectPermission(operation, textIn(params.subject))])
const CHANGES_SETTINGS = rights(({ params }) => [settingsPermission(textIn(params.subject))])
const READS_SUBJECT = rights(request => [
  readPermission(textIn(request.params.subject)),
  ...ofReferences(request),
])

/** Messages about a schema tell of the types that it refers to. */
function ofReferences({ body: { references } }: Unchecked): Permission[] {
  const subjects = Array.isArray(references) ? references.map(reference => textIn(reference?.subject)) : []
  return [...new Set(subjects)].map(readPermission)
}

/** Ids belong to the whole cluster, so an import needs a right on that. */
const ofImport = (isImport: boolean): Permission[] => (isImport ? [onCluster('ALTER_CONFIGS')] : [])

/** Who may not change the level of a subject may not pass it by either. */
function ofForce({ params, query }: Unchecked): Permission[] {
  const isForced = [query.force].flat().some(flag => String(flag).toLowerCase() === 'true')
  return isForced ? [subjectPermission('ALTER_CONFIGS', textIn(params.subject))] : []
}

export const registryRoot = registryRoute({
  name: 'registryRoot',
  method: 'GET',
  path: '/',
  needs: 'login',
  schema: { summary: 'Schema registry: answers with an empty object.', response: { 200: Type.Object({}) } },
})

export const registryIdentity = registryRoute({
  name: 'registryIdentity',
  method: 'GET',
  path: '/v1/metadata/id',
  needs: 'login',
  schema: { summary: 'Schema registry: the id of the cluster.' },
})

export const listUnsupported = registryRoute({
  name: 'listUnsupported',
  method: 'GET',
  path: '/v1/unsupported',
  needs: 'login',
  schema: {
    summary: 'Schema registry: what another registry has written to its topic, and DMQ does not keep.',
    response: { 200: Type.Array(UnsupportedItem) },
  },
})

export const listContexts = registryRoute({
  name: 'listContexts',
  method: 'GET',
  path: '/contexts',
  needs: 'login',
  schema: {
    summary: 'Schema registry: only the default context exists.',
    querystring,
    response: { 200: Names },
  },
})

export const listSchemaTypes = registryRoute({
  name: 'listSchemaTypes',
  method: 'GET',
  path: '/schemas/types',
  needs: 'login',
  schema: { summary: 'The formats of schemas.', response: { 200: Names } },
})

export const listSchemas = registryRoute({
  name: 'listSchemas',
  method: 'GET',
  path: '/schemas',
  needs: 'login',
  schema: {
    summary: 'The versions of all subjects.',
    querystring,
    response: { 200: Type.Array(SchemaVersion) },
  },
})

export const showSchema = registryRoute({
  name: 'showSchema',
  method: 'GET',
  path: '/schemas/ids/:id',
  needs: 'login',
  schema: {
    summary: 'A schema by its id, also a soft-deleted one.',
    params: IdParams,
    querystring,
    response: { 200: SchemaById },
  },
})

export const showSchemaByGuid = registryRoute({
  name: 'showSchemaByGuid',
  method: 'GET',
  path: '/schemas/guids/:id',
  needs: 'login',
  schema: { ...showSchema.schema, summary: 'A schema by its GUID.' },
})

export const listIdsOfGuid = registryRoute({
  name: 'listIdsOfGuid',
  method: 'GET',
  path: '/schemas/guids/:id/ids',
  needs: 'login',
  schema: {
    summary: 'The ids of the schema with a GUID.',
    params: IdParams,
    querystring,
    response: { 200: Type.Array(Type.Object({ context: Type.String(), id: Type.Integer() })) },
  },
})

export const showSchemaText = registryRoute({
  name: 'showSchemaText',
  method: 'GET',
  path: '/schemas/ids/:id/schema',
  needs: 'login',
  schema: { summary: 'The text of a schema.', params: IdParams, querystring, response: { 200: Text } },
})

export const listSubjectsOfSchema = registryRoute({
  name: 'listSubjectsOfSchema',
  method: 'GET',
  path: '/schemas/ids/:id/subjects',
  needs: 'login',
  schema: {
    summary: 'The subjects that have a schema.',
    params: IdParams,
    querystring,
    response: { 200: Names },
  },
})

export const listVersionsOfSchema = registryRoute({
  name: 'listVersionsOfSchema',
  method: 'GET',
  path: '/schemas/ids/:id/versions',
  needs: 'login',
  schema: {
    summary: 'The versions that have a schema.',
    params: IdParams,
    querystring,
    response: { 200: Type.Array(Type.Pick(SchemaVersion, ['subject', 'version'])) },
  },
})

export const listSubjects = registryRoute({
  name: 'listSubjects',
  method: 'GET',
  path: '/subjects',
  needs: 'login',
  schema: { summary: 'The names of the subjects.', querystring, response: { 200: Names } },
})

export const listSubjectVersions = registryRoute({
  name: 'listSubjectVersions',
  method: 'GET',
  path: '/subjects/:subject/versions',
  needs: READS_SUBJECT,
  schema: {
    summary: 'The versions of a subject.',
    params: SubjectParams,
    querystring,
    response: { 200: Numbers },
  },
})

export const showSubjectVersion = registryRoute({
  name: 'showSubjectVersion',
  method: 'GET',
  path: '/subjects/:subject/versions/:version',
  needs: READS_SUBJECT,
  schema: {
    summary: 'A version of a subject.',
    params: VersionParams,
    querystring,
    response: { 200: SchemaVersion },
  },
})

export const showVersionWithMetadata = registryRoute({
  name: 'showVersionWithMetadata',
  method: 'GET',
  path: '/subjects/:subject/metadata',
  needs: READS_SUBJECT,
  schema: {
    summary: 'The latest version whose metadata has these properties: a value for each key.',
    params: SubjectParams,
    querystring: MetadataQuery,
    response: { 200: SchemaVersion },
  },
})

export const showSubjectVersionText = registryRoute({
  name: 'showSubjectVersionText',
  method: 'GET',
  path: '/subjects/:subject/versions/:version/schema',
  needs: READS_SUBJECT,
  schema: { summary: 'The text of a version.', params: VersionParams, querystring, response: { 200: Text } },
})

export const listReferrers = registryRoute({
  name: 'listReferrers',
  method: 'GET',
  path: '/subjects/:subject/versions/:version/referencedby',
  needs: READS_SUBJECT,
  schema: {
    summary: 'The ids of the schemas that refer to a version.',
    params: VersionParams,
    querystring,
    response: { 200: Numbers },
  },
})

export const registerSchema = registryRoute({
  ...SENDS_SCHEMA,
  name: 'registerSchema',
  path: '/subjects/:subject/versions',
  needs: rights(request => [
    subjectPermission('WRITE', textIn(request.params.subject)),
    ...ofReferences(request),
    ...ofForce(request),
    ...ofImport(typeof request.body.id === 'number' && request.body.id > 0),
  ]),
  schema: {
    summary: 'Registers a schema as the next version of a subject, unless the subject has it already.',
    params: SubjectParams,
    querystring,
    body: SchemaBody,
    response: { 200: SchemaVersion },
  },
})

export const lookUpSchema = registryRoute({
  ...SENDS_SCHEMA,
  name: 'lookUpSchema',
  path: '/subjects/:subject',
  needs: READS_SUBJECT,
  audit: 'none',
  schema: { ...registerSchema.schema, summary: 'Finds the version of a subject that has this schema.' },
})

export const checkSchema = registryRoute({
  ...SENDS_SCHEMA,
  name: 'checkSchema',
  path: '/compatibility/subjects/:subject/versions',
  needs: READS_SUBJECT,
  audit: 'none',
  schema: {
    summary: 'Says whether a subject would take a schema, by its compatibility level.',
    params: SubjectParams,
    querystring,
    body: SchemaBody,
    response: { 200: Verdict },
  },
})

export const checkSchemaAgainstVersion = registryRoute({
  ...SENDS_SCHEMA,
  name: 'checkSchemaAgainstVersion',
  path: '/compatibility/subjects/:subject/versions/:version',
  needs: READS_SUBJECT,
  audit: 'none',
  schema: {
    ...checkSchema.schema,
    summary: 'Says whether a schema is compatible with one version.',
    params: VersionParams,
  },
})

export const deleteSubject = registryRoute({
  name: 'deleteSubject',
  method: 'DELETE',
  path: '/subjects/:subject',
  needs: onSubject('DELETE'),
  schema: {
    summary: 'Soft-deletes a subject, or removes a soft-deleted one.',
    params: SubjectParams,
    querystring,
    response: { 200: Numbers },
  },
})

export const deleteSubjectVersion = registryRoute({
  name: 'deleteSubjectVersion',
  method: 'DELETE',
  path: '/subjects/:subject/versions/:version',
  needs: onSubject('DELETE'),
  schema: {
    summary: 'Soft-deletes a version, or removes a soft-deleted one.',
    params: VersionParams,
    querystring,
    response: { 200: Type.Integer() },
  },
})

export const showRegistryConfig = registryRoute({
  name: 'showRegistryConfig',
  method: 'GET',
  path: '/config',
  needs: 'login',
  schema: {
    summary: 'The compatibility level of the registry.',
    querystring,
    response: { 200: ConfigAnswer },
  },
})

export const setRegistryConfig = registryRoute({
  name: 'setRegistryConfig',
  method: 'PUT',
  path: '/config',
  needs: clusterPermission('ALTER_CONFIGS'),
  schema: {
    summary: 'Sets the compatibility level of the registry.',
    querystring,
    body: ConfigBody,
    response: { 200: ConfigBody },
  },
})

export const resetRegistryConfig = registryRoute({
  name: 'resetRegistryConfig',
  method: 'DELETE',
  path: '/config',
  needs: clusterPermission('ALTER_CONFIGS'),
  schema: {
    summary: 'Removes the compatibility level of the registry, and answers with what it was.',
    querystring,
    response: { 200: ConfigAnswer },
  },
})

export const showSubjectConfig = registryRoute({
  name: 'showSubjectConfig',
  method: 'GET',
  path: '/config/:subject',
  needs: READS_SUBJECT,
  schema: {
    summary: 'The compatibility level of a subject.',
    params: SubjectParams,
    querystring,
    response: { 200: ConfigAnswer },
  },
})

export const setSubjectConfig = registryRoute({
  name: 'setSubjectConfig',
  method: 'PUT',
  path: '/config/:subject',
  needs: CHANGES_SETTINGS,
  schema: {
    summary: 'Sets the compatibility level of a subject.',
    params: SubjectParams,
    querystring,
    body: ConfigBody,
    response: { 200: ConfigBody },
  },
})

export const resetSubjectConfig = registryRoute({
  name: 'resetSubjectConfig',
  method: 'DELETE',
  path: '/config/:subject',
  needs: CHANGES_SETTINGS,
  schema: {
    summary: 'Removes the compatibility level of a subject, and answers with what it was.',
    params: SubjectParams,
    querystring,
    response: { 200: ConfigAnswer },
  },
})

export const showRegistryMode = registryRoute({
  name: 'showRegistryMode',
  method: 'GET',
  path: '/mode',
  needs: 'login',
  schema: { summary: 'The mode of the registry.', querystring, response: { 200: ModeBody } },
})

export const setRegistryMode = registryRoute({
  name: 'setRegistryMode',
  method: 'PUT',
  path: '/mode',
  needs: clusterPermission('ALTER_CONFIGS'),
  schema: {
    summary: 'Sets the mode of the registry.',
    querystring,
    body: ModeBody,
    response: { 200: ModeBody },
  },
})

export const resetRegistryMode = registryRoute({
  name: 'resetRegistryMode',
  method: 'DELETE',
  path: '/mode',
  needs: clusterPermission('ALTER_CONFIGS'),
  schema: {
    summary: 'Removes the mode of the registry, and answers with what it was.',
    querystring,
    response: { 200: ModeBody },
  },
})

export const showSubjectMode = registryRoute({
  name: 'showSubjectMode',
  method: 'GET',
  path: '/mode/:subject',
  needs: READS_SUBJECT,
  schema: {
    summary: 'The mode of a subject.',
    params: SubjectParams,
    querystring,
    response: { 200: ModeBody },
  },
})

export const setSubjectMode = registryRoute({
  name: 'setSubjectMode',
  method: 'PUT',
  path: '/mode/:subject',
  needs: rights(({ params, body }) => [
    settingsPermission(textIn(params.subject)),
    ...ofImport(textIn(body.mode).toUpperCase() === 'IMPORT'),
  ]),
  isIdempotent: true,
  schema: {
    summary: 'Sets the mode of a subject.',
    params: SubjectParams,
    querystring,
    body: ModeBody,
    response: { 200: ModeBody },
  },
})

export const resetSubjectMode = registryRoute({
  name: 'resetSubjectMode',
  method: 'DELETE',
  path: '/mode/:subject',
  needs: CHANGES_SETTINGS,
  schema: {
    summary: 'Removes the mode of a subject, and answers with what it was.',
    params: SubjectParams,
    querystring,
    response: { 200: ModeBody },
  },
})

// The console reads these under the API of its node: a browser sends its login nowhere else.
export const relayedListSubjects = relayed(listSubjects)
export const relayedListSchemas = relayed(listSchemas)
export const relayedListSubjectVersions = relayed(listSubjectVersions)
export const relayedShowSubjectVersion = relayed(showSubjectVersion)
export const relayedShowSubjectConfig = relayed(showSubjectConfig)

export const clearRegistry = storageRoute({
  name: 'clearRegistry',
  method: 'POST',
  path: '/schema-registry/clear',
  needs: evenIfOpen(METADATA_NODES),
  isIdempotent: true,
  schema: {
    summary: 'Internal, for dmq/testing: removes all subjects and settings. Ids stay used.',
    response: { 204: { type: 'null', description: 'they are gone' } },
  },
})
