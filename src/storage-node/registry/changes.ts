import { DmqError } from 'dmq-wire/base/errors'
import type { RegistryMode, SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { FormatCalls } from '../../shared/schemas/formats.ts'
import { quoted } from '../../shared/schemas/schema.ts'
import type { Matcher } from './matcher.ts'
import { type Config, HIGHEST_ID, recordOf, type StoredRecord } from './stored.ts'
import type { Subjects } from './subjects.ts'

/** What a change is decided on. `bytesMax`: the memory that the subjects may take. */
export type State = {
  readonly subjects: Subjects
  readonly matcher: Matcher
  readonly formats: FormatCalls
  readonly bytesMax: number
}

/** The records are appended as one batch, so all of them count, or none. */
export type Decision<Result> = { readonly records: readonly StoredRecord[]; readonly result: Result }

export type Deletion = { readonly subject: string; readonly permanent: boolean }

export function deleteVersion(
  { subjects }: State,
  { subject, version: wanted, permanent }: Deletion & { readonly version: number | 'latest' },
): Decision<number> {
  const stored = subjects.version(subject, wanted, permanent || wanted !== 'latest')
  const { version } = stored
  requireWritable(subjects, subject)
  if (stored.deleted && !permanent)
    throw new DmqError(
      'SCHEMA_VERSION_SOFT_DELETED',
      `version ${version} of ${quoted(subject)} is soft-deleted; permanent=true deletes it permanently`,
    )
  if (!stored.deleted && permanent)
    throw new DmqError(
      'SCHEMA_VERSION_NOT_SOFT_DELETED',
      `version ${version} of ${quoted(subject)} must be soft-deleted first`,
    )
  requireUnused(subjects, [stored], permanent)
  const records = permanent
    ? removal(subjects, subject, [stored])
    : [recordOf({ type: 'SCHEMA', subject, version, value: { ...stored, deleted: true } })]
  return { records, result: version }
}

export function deleteSubject({ subjects }: State, { subject, permanent }: Deletion): Decision<number[]> {
  const all = subjects.existing(subject, true)
  const live = subjects.versions(subject)
  requireWritable(subjects, subject)
  if (live.length === 0 && !permanent)
    throw new DmqError(
      'SUBJECT_SOFT_DELETED',
      `subject ${quoted(subject)} is soft-deleted; permanent=true deletes it permanently`,
    )
  if (live.length > 0 && permanent)
    throw new DmqError('SUBJECT_NOT_SOFT_DELETED', `subject ${quoted(subject)} must be soft-deleted first`)
  const deleted = permanent ? all : live
  requireUnused(subjects, deleted, permanent)
  const records = permanent
    ? removal(subjects, subject, all)
    : [recordOf({ type: 'DELETE_SUBJECT', subject, value: { version: all.at(-1)!.version } })]
  return { records, result: deleted.map(({ version }) => version) }
}

/** Removes all subjects and settings, whatever the mode. Ids stay used, since clients remember them. */
export function clear({ subjects }: State): Decision<null> {
  const names = new Set([...subjects.names(true), ...subjects.configured])
  const records = [...names].flatMap(subject => removal(subjects, subject, subjects.versions(subject, true)))
  const hasSettings = subjects.ownConfig(null) !== undefined || subjects.ownMode(null) !== undefined
  return { records: hasSettings ? [...records, ...withoutSettings(subjects, null)] : records, result: null }
}

/** `config` null: the subject follows the registry again, and the registry its default. */
export function setConfig(
  { subjects, bytesMax }: State,
  { subject, config }: { readonly subject: string | null; readonly config: Config | null },
): Decision<null> {
  requireWritable(subjects, subject)
  if (config === null)
    return { records: subjects.tombstones({ type: 'CONFIG', subject, value: null }), result: null }
  requireCapacity(subjects, bytesMax)
  return {
    records: [recordOf({ type: 'CONFIG', subject, value: { ...subjects.ownConfig(subject), ...config } })],
    result: null,
  }
}

export function setMode(
  { subjects, bytesMax }: State,
  {
    subject,
    mode,
    force,
  }: { readonly subject: string | null; readonly mode: RegistryMode | null; readonly force: boolean },
): Decision<null> {
  if (mode === null)
    return { records: subjects.tombstones({ type: 'MODE', subject, value: null }), result: null }
  const isEmpty = (subject === null ? subjects.names() : subjects.versions(subject)).length === 0
  if (mode === 'IMPORT' && subjects.mode(subject) !== 'IMPORT' && !isEmpty && !force)
    throw notPermitted(
      `the mode IMPORT needs an empty ${subject === null ? 'registry' : 'subject'}, or force=true`,
    )
  if (subject !== null) requireCapacity(subjects, bytesMax)
  return { records: [recordOf({ type: 'MODE', subject, value: { mode } })], result: null }
}

export function requireWritable(subjects: Subjects, subject: string | null): void {
  if (subjects.mode(subject).startsWith('READONLY'))
    throw notPermitted(
      `${subject === null ? 'the registry' : `subject ${quoted(subject)}`} is in the mode ${subjects.mode(subject)}`,
    )
}

export function notPermitted(message: string): DmqError {
  return new DmqError('SCHEMA_OPERATION_NOT_PERMITTED', message)
}

function requireCapacity(subjects: Subjects, bytesMax: number): void {
  if (subjects.bytes > bytesMax) throw notPermitted('the registry holds all that --memory allows')
}

/** A soft-deleted schema is still served by its id, and then needs what it refers to. The message names ids: subjects may be hidden. */
function requireUnused(subjects: Subjects, versions: readonly SchemaVersion[], permanent: boolean): void {
  const leaving = new Set(versions)
  for (const version of versions) {
    const users = subjects
      .referrers(version)
      .filter(user => !leaving.has(user) && (permanent || !user.deleted))
    if (users.length > 0)
      throw new DmqError(
        'SCHEMA_REFERENCED',
        `the schemas with the ids ${quoted(users.map(({ id }) => id))} refer to version ${version.version} of ${quoted(version.subject)}; delete them first`,
      )
  }
}

/** With its last version, a subject loses its settings too. */
function removal(subjects: Subjects, subject: string, versions: readonly SchemaVersion[]): StoredRecord[] {
  const isLast = versions.length === subjects.versions(subject, true).length
  return [
    recordOf({ type: 'NOOP', subject: HIGHEST_ID, value: { highestId: subjects.highestId } }),
    ...versions.flatMap(({ version }) =>
      subjects.tombstones({ type: 'SCHEMA', subject, version, value: null }),
    ),
    ...(isLast
      ? [
          ...subjects.tombstones({ type: 'DELETE_SUBJECT', subject, value: null }),
          ...withoutSettings(subjects, subject),
        ]
      : []),
  ]
}

function withoutSettings(subjects: Subjects, subject: string | null): StoredRecord[] {
  return (['CONFIG', 'MODE'] as const).flatMap(type => subjects.tombstones({ type, subject, value: null }))
}
