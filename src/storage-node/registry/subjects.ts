import { DmqError } from 'dmq-wire/base/errors'
import {
  type Level,
  MODES,
  type Reference,
  type RegistryMode,
  type SchemaContent,
  type SchemaVersion,
} from '../../shared/protocol/rest/registry-schemas.ts'
import { invalidSchema, quoted, SCHEMA_BYTES_MAX, type SchemaSource } from '../../shared/schemas/schema.ts'
import type { SchemaId } from '../../shared/schemas/wire.ts'
import {
  type Config,
  type Entry,
  entryOf,
  fieldsOf,
  isId,
  isInContext,
  recordOf,
  type StoredRecord,
} from './stored.ts'
import { type Unsupported, unsupportedIn } from './unsupported.ts'

export const DEFAULT_LEVEL: Level = 'BACKWARD'
export const DEFAULT_MODE: RegistryMode = 'READWRITE'

/** Limits for all that a schema refers to, directly or not. */
const IMPORTS_MAX = 1_000
const IMPORTED_LENGTH_MAX = 4 * SCHEMA_BYTES_MAX
/** Memory of a version or a setting beside its texts. */
const ENTRY_BYTES = 600

const NONE: ReadonlySet<SchemaVersion> = new Set()

/** Versions by something that several of them share. */
class Index<Key> {
  readonly #sets = new Map<Key, Set<SchemaVersion>>()

  get(key: Key): ReadonlySet<SchemaVersion> {
    return this.#sets.get(key) ?? NONE
  }

  set(key: Key, version: SchemaVersion, isMember: boolean): void {
    const set = this.#sets.get(key) ?? new Set()
    if (isMember) this.#sets.set(key, set.add(version))
    else if (set.delete(version) && set.size === 0) this.#sets.delete(key)
  }
}

/** The state of the registry: what the records of its topic add up to. It parses no schema. */
export class Subjects {
  /** The highest id that any schema has had. */
  highestId = 0
  /** Records that were not understood. */
  skipped = 0
  /** About the memory that it takes. */
  bytes = 0
  /** Called for each version that is added. */
  onVersion: (version: SchemaVersion) => void = () => {}
  /** Called when the last version with an id is deleted permanently. */
  onIdGone: (id: number) => void = () => {}
  readonly #versions = new Map<string, Map<number, SchemaVersion>>()
  readonly #byId = new Index<SchemaId>()
  readonly #referrers = new Index<string>()
  readonly #configs = new Map<string | null, Config>()
  readonly #modes = new Map<string | null, RegistryMode>()
  /** The other spellings of a key that the topic has. Compaction keeps each, so each needs its own tombstone. */
  readonly #spellings = new Map<string, Set<string>>()
  /** By the key of the record that says it. */
  readonly #unsupported = new Map<string, Unsupported[]>()
  /** Versions that another registry has written. Only DMQ stores the GUID. */
  readonly #foreign = new WeakSet<SchemaVersion>()

  apply(record: StoredRecord): void {
    const fields = fieldsOf(record)
    const entry = entryOf(fields)
    const { key } = entry === null ? record : recordOf({ ...entry, value: null })
    this.#noteUnsupported(key, unsupportedIn(fields, entry))
    if (entry === null) {
      this.skipped++
      // Records of users may name the id of a schema that is skipped.
      if (fields.key?.keytype === 'SCHEMA' && isId(fields.value?.id))
        this.highestId = Math.max(this.highestId, fields.value.id)
      return
    }
    if (key !== record.key) this.#noteSpelling(key, record.key, entry.value !== null)
    if (entry.type === 'SCHEMA' && entry.value !== null && fields.value!.guid === undefined)
      this.#foreign.add(entry.value)
    this.#take(entry)
  }

  #noteUnsupported(key: string, found: Unsupported[]): void {
    this.bytes +=
      (Number(found.length > 0) - Number(this.#unsupported.has(key))) * (ENTRY_BYTES + 2 * key.length)
    if (found.length > 0) this.#unsupported.set(key, found)
    else this.#unsupported.delete(key)
  }

  /** What records of another registry say, and DMQ does not keep. */
  get unsupported(): Unsupported[] {
    return [...this.#unsupported.values()].flat()
  }

  isForeign(version: SchemaVersion): boolean {
    return this.#foreign.has(version)
  }

  #noteSpelling(key: string, spelling: string, isInUse: boolean): void {
    const spellings = this.#spellings.get(key) ?? new Set<string>()
    this.bytes +=
      (Number(isInUse) - Number(spellings.has(spelling))) * (ENTRY_BYTES + key.length + spelling.length)
    if (isInUse) this.#spellings.set(key, spellings.add(spelling))
    else if (spellings.delete(spelling) && spellings.size === 0) this.#spellings.delete(key)
  }

  #take(entry: Entry): void {
    switch (entry.type) {
      case 'SCHEMA':
        return this.#put(entry.subject, entry.version, entry.value)
      case 'CONFIG':
        return this.#set(this.#configs, entry.subject, entry.value ?? undefined)
      case 'MODE':
        return this.#set(
          this.#modes,
          entry.subject,
          MODES.find(mode => mode === entry.value?.mode),
        )
      case 'DELETE_SUBJECT':
        for (const one of this.versions(entry.subject))
          if (one.version <= (entry.value?.version ?? -1))
            this.#put(one.subject, one.version, { ...one, deleted: true })
        return
      case 'CLEAR_SUBJECT':
        for (const subject of entry.value === null
          ? []
          : entry.subject === null
            ? this.names(true)
            : [entry.subject])
          for (const one of this.versions(subject, true))
            if (one.deleted) this.#put(subject, one.version, null)
        return
      case 'NOOP':
        if (Number.isInteger(entry.value?.highestId))
          this.highestId = Math.max(this.highestId, entry.value!.highestId!)
    }
  }

  #set<T>(settings: Map<string | null, T>, subject: string | null, value: T | undefined): void {
    this.bytes +=
      (Number(value !== undefined) - Number(settings.has(subject))) * (ENTRY_BYTES + (subject?.length ?? 0))
    if (value === undefined) settings.delete(subject)
    else settings.set(subject, value)
  }

  #put(subject: string, number: number, version: SchemaVersion | null): void {
    const versions = this.#versions.get(subject) ?? new Map<number, SchemaVersion>()
    const old = versions.get(number)
    if (old !== undefined) this.#index(old, false)
    if (version === null) versions.delete(number)
    else {
      versions.set(number, version)
      this.#index(version, true)
      this.highestId = Math.max(this.highestId, version.id)
      this.onVersion(version)
    }
    if (old !== undefined && this.withId(old.id).size === 0) this.onIdGone(old.id)
    if (versions.size === 0) this.#versions.delete(subject)
    else this.#versions.set(subject, versions)
  }

  #index(version: SchemaVersion, isMember: boolean): void {
    this.bytes += (isMember ? 1 : -1) * (bytesOf(version) + version.subject.length + version.guid.length)
    // The same id may be that of another schema in the default context. Such a version serves only as a reference.
    if (!isInContext(version.subject))
      for (const id of [version.id, version.guid]) this.#byId.set(id, version, isMember)
    for (const reference of version.references ?? []) this.#referrers.set(keyOf(reference), version, isMember)
  }

  /** Returns the records that remove an entry. */
  tombstones(entry: Entry): StoredRecord[] {
    const { key } = recordOf(entry)
    return [key, ...(this.#spellings.get(key) ?? [])].map(key => ({ key, value: null }))
  }

  /** Sorted, and without those in a context. */
  names(withDeleted = false): string[] {
    const isListed = ([name, versions]: [string, Map<number, SchemaVersion>]): boolean =>
      !isInContext(name) && (withDeleted || versions.values().some(({ deleted }) => !deleted))
    return [...this.#versions]
      .filter(isListed)
      .map(([name]) => name)
      .sort()
  }

  /** The subjects that have a config or a mode of their own. */
  get configured(): string[] {
    return [...new Set([...this.#configs.keys(), ...this.#modes.keys()])].filter(subject => subject !== null)
  }

  /** The oldest first. */
  versions(subject: string, withDeleted = false): SchemaVersion[] {
    const all = [...(this.#versions.get(subject)?.values() ?? [])]
    return all.filter(({ deleted }) => withDeleted || !deleted).sort((a, b) => a.version - b.version)
  }

  /** Like {@link versions}. Throws UNKNOWN_SUBJECT if there are none. */
  existing(subject: string, withDeleted = false): SchemaVersion[] {
    const versions = this.versions(subject, withDeleted)
    if (versions.length === 0)
      throw new DmqError('UNKNOWN_SUBJECT', `subject ${quoted(subject)} was not found`)
    return versions
  }

  /** Throws UNKNOWN_SUBJECT and UNKNOWN_SCHEMA_VERSION. */
  version(subject: string, wanted: number | 'latest', withDeleted = false): SchemaVersion {
    const direct = wanted === 'latest' ? undefined : this.at({ subject, version: wanted })
    if (direct !== undefined && (withDeleted || !direct.deleted)) return direct
    const latest = this.existing(subject, withDeleted).at(-1)!
    if (wanted === 'latest') return latest
    throw new DmqError(
      'UNKNOWN_SCHEMA_VERSION',
      `version ${wanted} of ${quoted(subject)} was not found; its latest is ${latest.version}`,
    )
  }

  /** Also if it is soft-deleted. */
  at({ subject, version }: Pick<Reference, 'subject' | 'version'>): SchemaVersion | undefined {
    return this.#versions.get(subject)?.get(version)
  }

  /** Returns the version that a reference names. -1 is the latest. */
  target({ subject, version }: Reference): SchemaVersion | undefined {
    return version === -1 ? this.versions(subject).at(-1) : this.at({ subject, version })
  }

  /** The versions that have this schema, soft-deleted ones too. */
  withId(id: SchemaId): ReadonlySet<SchemaVersion> {
    return this.#byId.get(id)
  }

  /** The versions that refer to this one, soft-deleted ones too. */
  referrers(version: SchemaVersion): SchemaVersion[] {
    return [...this.#referrers.get(keyOf(version))]
  }

  /** Null: the whole registry. */
  ownConfig(subject: string | null): Config | undefined {
    return this.#configs.get(subject)
  }

  ownMode(subject: string | null): RegistryMode | undefined {
    return this.#modes.get(subject)
  }

  /** The config in force. */
  config(subject: string | null): Required<Config> {
    const own = this.#configs.get(subject)
    const global = this.#configs.get(null)
    return {
      compatibilityLevel: own?.compatibilityLevel ?? global?.compatibilityLevel ?? DEFAULT_LEVEL,
      normalize: (own?.normalize ?? global?.normalize) === true,
      validateNewSchemas: own?.validateNewSchemas ?? global?.validateNewSchemas ?? true,
    }
  }

  /** The mode in force. */
  mode(subject: string | null): RegistryMode {
    const global = this.#modes.get(null) ?? DEFAULT_MODE
    return global === 'READONLY_OVERRIDE' ? global : (this.#modes.get(subject) ?? global)
  }

  /** Returns a schema with the texts of all that it refers to. Throws INVALID_SCHEMA. */
  sourceOf({ schemaType: type, schema: text, references }: SchemaContent): SchemaSource {
    const imports: { name: string; text: string }[] = []
    const seen = new Set<string>()
    let length = 0
    const add = (reference: Reference): void => {
      const { name, subject, version } = reference
      if (seen.size === seen.add(`${keyOf(reference)} ${name}`).size) return
      const target = this.target(reference)
      if (target?.schemaType !== type)
        throw invalidSchema(
          `the reference ${quoted(name)}: version ${version} of ${quoted(subject)} is no ${type} schema of this registry`,
        )
      length += target.schema.length
      if (seen.size > IMPORTS_MAX || length > IMPORTED_LENGTH_MAX)
        throw new DmqError(
          'SCHEMA_TOO_LARGE',
          `it refers to more than ${IMPORTS_MAX} schemas, or ${IMPORTED_LENGTH_MAX} characters`,
        )
      target.references?.forEach(add)
      imports.push({ name, text: target.schema })
    }
    references?.forEach(add)
    return { type, text, imports }
  }
}

export function bytesOf({ schema, references = [], metadata, ruleSet }: SchemaContent): number {
  const isPlain = references.length === 0 && metadata === undefined && ruleSet === undefined
  return (
    ENTRY_BYTES + schema.length + (isPlain ? 0 : 2 * JSON.stringify([references, metadata, ruleSet]).length)
  )
}

function keyOf({ subject, version }: Pick<Reference, 'subject' | 'version'>): string {
  return `${version} ${subject}`
}
