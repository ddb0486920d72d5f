import { DmqError } from 'dmq-wire/base/errors'
import { sizeText } from '../../shared/base/size-text.ts'
import type { SchemaContent, SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import { invalidSchema, quoted } from '../../shared/schemas/schema.ts'
import { statedVersion, withStatedVersion } from './annotations.ts'
import { type Decision, notPermitted, requireWritable, type State } from './changes.ts'
import { incompatibilities } from './compatibility.ts'
import type { Candidate } from './matcher.ts'
import { ruleSetFault } from './rule-set.ts'
import { contentOf, guidOf, isId, recordOf } from './stored.ts'
import { bytesOf, type Subjects } from './subjects.ts'

/** `id` and `version` are given by an import. Outside of one, they must be what the registry would choose. */
export type Registration = {
  readonly subject: string
  readonly content: SchemaContent
  readonly normalize: boolean
  readonly id?: number | undefined
  readonly version?: number | undefined
  /** The compatibility is not checked. */
  readonly force?: boolean
  /** It brings only metadata or rules, for the schema that is the latest when the leader decides. */
  readonly keepsSchema?: boolean
}

/** Returns the registration with the latest schema of its subject, if it keeps that. */
export function completed(subjects: Subjects, registration: Registration): Registration {
  const { subject, content, keepsSchema } = registration
  if (!keepsSchema) return registration
  const latest = subjects.versions(subject).at(-1)
  if (latest === undefined)
    throw invalidSchema(
      `"schema" is missing, and ${quoted(subject)} has no version to add the metadata or rules to`,
    )
  return {
    ...registration,
    content: contentOf({ ...latest, metadata: content.metadata, ruleSet: content.ruleSet }),
  }
}

function nextVersion(subjects: Subjects, subject: string): number {
  return (subjects.versions(subject, true).at(-1)?.version ?? 0) + 1
}

/** Returns the version of the subject that has this schema already. Else returns the schema, parsed. Throws if it is invalid. */
export async function registered(
  { subjects, matcher }: State,
  { subject, content, normalize, id, version, keepsSchema }: Registration,
  withDeleted = false,
): Promise<SchemaVersion | Candidate> {
  // To state the next version is to ask for it, although the schema is there. One that exists is meant itself.
  const stated = statedVersion(content)
  const all = stated === nextVersion(subjects, subject) ? [] : subjects.versions(subject, withDeleted)
  const versions = all
    .slice(keepsSchema ? -1 : 0)
    .sort((a, b) => Number(a.version === stated) - Number(b.version === stated))
    .filter(stored => stored.id === (id ?? stored.id) && stored.version === (version ?? stored.version))
  const exact = matcher.withText(versions, content)
  if (exact !== undefined) return exact
  const candidate = await matcher.candidate(subject, content, normalize)
  return (await matcher.among(versions, candidate)) ?? candidate
}

export async function register(state: State, given: Registration): Promise<Decision<SchemaVersion>> {
  const { subjects, bytesMax } = state
  const registration = completed(subjects, given)
  const { subject } = registration
  const found = await registered(state, registration)
  if ('id' in found) return { records: [], result: found }
  requireWritable(subjects, subject)
  const gone = found.content.references?.find(reference => subjects.at(reference)?.deleted)
  const isImport = subjects.mode(subject) === 'IMPORT'
  if (gone !== undefined && !isImport)
    throw invalidSchema(
      `the reference ${quoted(gone.name)} names version ${gone.version} of ${quoted(gone.subject)}, which is deleted`,
    )
  if (subjects.bytes + bytesOf(found.content) > bytesMax)
    throw new DmqError(
      'SCHEMA_TOO_LARGE',
      `the registry holds ${sizeText(subjects.bytes)}, all that --memory allows. Delete subjects permanently, or raise it`,
    )

  const next = nextVersion(subjects, subject)
  const version = registration.version ?? next
  const { id, guid, ...content } = isImport
    ? await imported(state, found, { ...registration, version })
    : await evolved(state, found, registration, next)
  if (!isId(id) || !isId(version)) throw notPermitted('the ids or the versions of 32 bits are used up')
  const result = { subject, version, id, guid, ...content, deleted: false }
  return { records: [recordOf({ type: 'SCHEMA', subject, version, value: result })], result }
}

type Identified = SchemaContent & Pick<SchemaVersion, 'id' | 'guid'>

function identified(stored: SchemaVersion): Identified {
  return { id: stored.id, guid: stored.guid, ...contentOf(stored) }
}

async function evolved(
  state: State,
  given: Candidate,
  { subject, id, version, force }: Registration,
  next: number,
): Promise<Identified> {
  const { subjects, matcher } = state
  if (id !== undefined || (version ?? next) !== next)
    throw notPermitted(
      `only the mode IMPORT takes a given id or version, and ${quoted(subject)} is in ${subjects.mode(subject)}`,
    )
  await requireFlawless(state, subject, given)
  requireValidRules(subjects, subject, given.content)
  const earlier = subjects.versions(subject)
  const level = force ? 'NONE' : subjects.config(subject).compatibilityLevel
  const messages = await incompatibilities(given.source, earlier, level, state)
  if (messages.length > 0)
    throw new DmqError(
      'INCOMPATIBLE_SCHEMA',
      `the schema is incompatible with subject ${quoted(subject)}, whose level is ${level}: ${messages.join('; ')}`,
      { messages },
    )

  // Otherwise a serializer that registers a new version would end rules such as those for encryption.
  const { metadata, ruleSet } = earlier.at(-1) ?? {}
  const content = withStatedVersion(contentOf({ metadata, ruleSet, ...given.content }), next)
  const same = await matcher.anywhere({ ...given, content })
  return same === undefined
    ? { id: subjects.highestId + 1, guid: guidOf(content), ...content }
    : identified(same)
}

/** Throws INVALID_SCHEMA for a schema with flaws, unless the registry has it already. */
export async function requireFlawless(
  { subjects, matcher }: State,
  subject: string,
  candidate: Candidate,
): Promise<void> {
  if (candidate.flaws.length === 0 || !subjects.config(subject).validateNewSchemas) return
  const bare = {
    ...candidate,
    content: contentOf({ ...candidate.content, metadata: undefined, ruleSet: undefined }),
  }
  if ((await matcher.among(subjects.versions(subject, true), bare)) ?? (await matcher.anywhere(bare))) return
  throw flawed(subject, candidate.flaws.join('; '))
}

function requireValidRules(subjects: Subjects, subject: string, { ruleSet }: SchemaContent): void {
  const fault = subjects.config(subject).validateNewSchemas ? ruleSetFault(ruleSet) : null
  if (fault !== null) throw flawed(subject, fault)
}

function flawed(subject: string, flaw: string): DmqError {
  return invalidSchema(
    `${flaw}. Correct the schema, or set "validateNewSchemas": false in the config of ${quoted(subject)}`,
  )
}

async function imported(
  { subjects, matcher }: State,
  candidate: Candidate,
  { subject, id, version }: Registration,
): Promise<Identified> {
  if (id === undefined)
    throw notPermitted(`${quoted(subject)} is in the mode IMPORT, which needs the id of each schema`)
  const taken = subjects.at({ subject, version: version! })
  if (taken !== undefined && taken.id !== id)
    throw notPermitted(`version ${version} of ${quoted(subject)} exists, with the id ${taken.id}`)
  const [holder] = subjects.withId(id)
  if (holder === undefined) return { id, guid: guidOf(candidate.content), ...candidate.content }
  if ((await matcher.among([holder], { ...candidate, normalize: true })) !== undefined)
    return identified(holder)
  throw notPermitted(`the id ${id} belongs to another schema`)
}
