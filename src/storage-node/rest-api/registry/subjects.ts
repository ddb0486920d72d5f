import { DmqError } from 'dmq-wire/base/errors'
import type {
  RegistryQuery,
  SchemaBody,
  SchemaVersion,
} from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { isDescriptor, quoted } from '../../../shared/schemas/schema.ts'
import type { State } from '../../registry/changes.ts'
import { incompatibilities } from '../../registry/compatibility.ts'
import type { Candidate } from '../../registry/matcher.ts'
import { completed, registered, requireFlawless } from '../../registry/register.ts'
import type { Registry } from '../../registry/registry.ts'
import { storageEndpoint } from '../context.ts'
import { isSet, parseRegistration, subjectIn, versionIn, wantsDeleted } from './parameters.ts'
import { formatted } from './reads.ts'

export const SUBJECTS = [
  storageEndpoint(routes.registerSchema, async (context, call) =>
    formatted(context, await context.registry.register(parseRegistration(call)), formatOf(call)),
  ),
  storageEndpoint(routes.lookUpSchema, async (context, call) => {
    const given = parseRegistration(call)
    const state = await context.registry.current()
    const versions = state.subjects.existing(given.subject, wantsDeleted(call.query))
    const wanted = { ...completed(state.subjects, given), id: undefined, version: undefined }
    const found = await registered(state, wanted, wantsDeleted(call.query))
    const version = 'id' in found ? found : await state.matcher.among(versions, { ...found, normalize: true })
    if (version !== undefined) return formatted(context, version, formatOf(call))
    throw new DmqError('UNKNOWN_SCHEMA', `the schema was not found under subject ${quoted(wanted.subject)}`)
  }),

  storageEndpoint(routes.checkSchema, async ({ registry }, call) => {
    const state = await registry.current()
    return verdict(state, call, state.subjects.versions(subjectIn(call.params)))
  }),
  storageEndpoint(routes.checkSchemaAgainstVersion, async ({ registry }, call) => {
    const subject = subjectIn(call.params)
    const wanted = versionIn(call.params)
    const state = await registry.current()
    const isFirst = wanted === 'latest' && state.subjects.versions(subject).length === 0
    return verdict(state, call, isFirst ? [] : [state.subjects.version(subject, wanted)])
  }),

  storageEndpoint(routes.deleteSubject, async ({ registry }, { params, query }) => {
    const subject = subjectIn(params)
    await requireKnown(registry, subject)
    return registry.change('deleteSubject', { subject, permanent: isSet(query.permanent) })
  }),
  storageEndpoint(routes.deleteSubjectVersion, async ({ registry }, { params, query }) => {
    const subject = subjectIn(params)
    const version = versionIn(params)
    await requireKnown(registry, subject)
    return registry.change('deleteVersion', { subject, version, permanent: isSet(query.permanent) })
  }),
]

/** Serializers remember the schema of the answer, and must get a descriptor back if they have sent one. */
function formatOf({ query, body }: Call<unknown, RegistryQuery, SchemaBody>): RegistryQuery {
  return isDescriptor(body.schema ?? '') ? { format: 'serialized', ...query } : query
}

/** A change would create the topic of the registry, if there is none yet. */
async function requireKnown(registry: Registry, subject: string): Promise<void> {
  const { subjects } = await registry.current()
  subjects.existing(subject, true)
}

async function verdict(
  state: State,
  call: Call<{ subject: string }, RegistryQuery, SchemaBody>,
  earlier: readonly SchemaVersion[],
): Promise<{ is_compatible: boolean; messages?: string[] }> {
  const { subject, content, normalize } = completed(state.subjects, parseRegistration(call))
  let candidate: Candidate
  try {
    candidate = await state.matcher.candidate(subject, content, normalize)
    await requireFlawless(state, subject, candidate)
  } catch (error) {
    // Only a verbose verdict has a place for the reason.
    if (isSet(call.query.verbose) && error instanceof DmqError && error.code === 'INVALID_SCHEMA')
      return { is_compatible: false, messages: [error.message] }
    throw error
  }
  const messages = await incompatibilities(
    candidate.source,
    earlier,
    state.subjects.config(subject).compatibilityLevel,
    state,
  )
  return { is_compatible: messages.length === 0, ...(isSet(call.query.verbose) && { messages }) }
}
