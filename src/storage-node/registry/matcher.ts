import { DmqError } from '../../shared/base/errors.ts'
import { fingerprint } from '../../shared/io/fingerprint.ts'
import type { SchemaContent, SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import { withSortedKeys } from '../../shared/schemas/exact-json.ts'
import type { Both, FormatCalls } from '../../shared/schemas/formats.ts'
import {
  invalidSchema,
  lengthOf,
  quoted,
  SCHEMA_BYTES_MAX,
  type SchemaSource,
} from '../../shared/schemas/schema.ts'
import { contentOf } from './stored.ts'
import type { Subjects } from './subjects.ts'

/** Characters that go to the thread in one call. Others get their turn between two calls. */
const LENGTH_PER_CALL = 128 * 1024

/** A schema that a client has sent, parsed. `content` has the text that would be stored, and references with real versions. */
export type Candidate = {
  readonly content: SchemaContent
  readonly source: SchemaSource
  readonly identity: Both<string>
  readonly normalize: boolean
}

/**
 * Finds the stored schemas that are the same as one that a client has sent. A topic from another registry has other spellings, so
 * stored schemas are parsed too: each once, and only when a request needs it.
 */
export class Matcher {
  readonly #subjects: Subjects
  readonly #formats: FormatCalls
  /** Null: the stored schema does not parse. It is then found by its exact text only. */
  readonly #identities = new WeakMap<SchemaVersion, Both<string> | null>()
  /** Ids by normalized identity, and those that are not in there yet. */
  readonly #ids = new Map<string, Set<number>>()
  readonly #unindexed = new Set<number>()
  /** The key of `#ids` under which each id stands. */
  readonly #indexed = new Map<number, string>()

  constructor(subjects: Subjects, formats: FormatCalls) {
    this.#subjects = subjects
    this.#formats = formats
    subjects.onVersion = ({ id }) => void this.#unindexed.add(id)
    subjects.onIdGone = id => this.#forget(id)
  }

  /** The entries of its indexes. */
  get size(): number {
    return this.#ids.size + this.#unindexed.size + this.#indexed.size
  }

  #forget(id: number): void {
    const identity = this.#indexed.get(id) ?? ''
    const ids = this.#ids.get(identity)
    if (ids?.delete(id) && ids.size === 0) this.#ids.delete(identity)
    this.#indexed.delete(id)
    this.#unindexed.delete(id)
  }

  /** Throws INVALID_SCHEMA and SCHEMA_TOO_LARGE. */
  async candidate(subject: string, given: SchemaContent, wantsNormalized: boolean): Promise<Candidate> {
    const bytes = Buffer.byteLength(given.schema)
    if (bytes > SCHEMA_BYTES_MAX)
      throw new DmqError(
        'SCHEMA_TOO_LARGE',
        `the schema has ${bytes} bytes; the limit is ${SCHEMA_BYTES_MAX}. Move parts of it into references`,
      )
    const references = (given.references ?? []).map(({ name, subject, version }) => {
      const target =
        version === -1 ? this.#subjects.versions(subject).at(-1) : this.#subjects.at({ subject, version })
      if (target !== undefined) return { name, subject, version: target.version }
      throw invalidSchema(
        `the reference ${quoted(name)} names version ${version} of ${quoted(subject)}, which is not registered`,
      )
    })
    const normalize = wantsNormalized || this.#subjects.config(subject).normalize
    const source = this.#subjects.sourceOf({ ...given, references })
    const { text, identity } = await this.#formats.call('spellings', source)
    const content = contentOf({ ...given, references, schema: normalize ? text.normalized : text.plain })
    return { content, source, identity: identityOf(content, identity), normalize }
  }

  /** Returns the newest of these versions that has exactly this text. That needs no parser, so it also finds what does not parse. */
  withText(versions: readonly SchemaVersion[], given: SchemaContent): SchemaVersion | undefined {
    return versions.findLast(
      stored =>
        stored.schema === given.schema &&
        stored.schemaType === given.schemaType &&
        isSameJson(stored.references ?? [], given.references ?? []) &&
        fitsAnnotations(stored, given),
    )
  }

  /** Returns the newest of these versions that is the same schema. */
  async among(
    versions: readonly SchemaVersion[],
    { content, identity, normalize }: Candidate,
  ): Promise<SchemaVersion | undefined> {
    const fitting = versions.filter(
      stored => stored.schemaType === content.schemaType && fitsAnnotations(stored, content),
    )
    await this.#learn(fitting)
    const form = normalize ? 'normalized' : 'plain'
    return fitting.findLast(stored => this.#identities.get(stored)?.[form] === identity[form])
  }

  /** Returns a version of any subject that is the same schema, with the same metadata and rules. */
  async anywhere(candidate: Candidate): Promise<SchemaVersion | undefined> {
    const firstOf = (id: number): SchemaVersion[] => [...this.#subjects.withId(id).values().take(1)]
    const ids = [...this.#unindexed]
    const versions = ids.flatMap(firstOf)
    await this.#learn(versions)
    for (const id of ids) this.#unindexed.delete(id)
    for (const version of versions) {
      const identity = this.#identities.get(version)?.normalized
      if (identity === undefined || this.#subjects.withId(version.id).size === 0) continue
      this.#ids.set(identity, (this.#ids.get(identity) ?? new Set<number>()).add(version.id))
      this.#indexed.set(version.id, identity)
    }
    const similar = [...(this.#ids.get(candidate.identity.normalized) ?? [])].flatMap(firstOf)
    return this.among(
      similar.filter(stored => fitsAnnotations(candidate.content, stored)),
      candidate,
    )
  }

  async #learn(versions: readonly SchemaVersion[]): Promise<void> {
    const unknown = versions.filter(version => !this.#identities.has(version))
    for (let next = 0; next < unknown.length; ) {
      const sources = new Map<SchemaVersion, SchemaSource>()
      for (let length = 0; length < LENGTH_PER_CALL && next < unknown.length; next++) {
        const source = this.#sourceOrNull(unknown[next]!)
        if (source !== null) sources.set(unknown[next]!, source)
        length += source === null ? 0 : lengthOf(source)
      }
      const identities = await this.#identitiesOf([...sources.values()])
      for (const [i, version] of [...sources.keys()].entries())
        this.#identities.set(version, identities[i] ? identityOf(version, identities[i]) : null)
    }
  }

  /** One schema that takes too much must not spoil those beside it. */
  #identitiesOf(sources: readonly SchemaSource[]): Promise<(Both<string> | null)[]> {
    return this.#formats.call('identities', sources).catch(async error => {
      if (!(error instanceof DmqError && error.code === 'SCHEMA_TOO_COMPLEX')) throw error
      return sources.length === 1
        ? [null]
        : (await Promise.all(sources.map(one => this.#identitiesOf([one])))).flat()
    })
  }

  #sourceOrNull(version: SchemaVersion): SchemaSource | null {
    try {
      return this.#subjects.sourceOf(version)
    } catch (error) {
      if (error instanceof DmqError) return null
      throw error
    }
  }
}

function identityOf(
  { schemaType, references = [] }: SchemaContent,
  { plain, normalized }: Both<string>,
): Both<string> {
  const named = references.map(({ name, subject, version }) => JSON.stringify([name, subject, version]))
  return {
    plain: fingerprint([schemaType, ...named, plain].join('\n')),
    normalized: fingerprint([schemaType, ...named.toSorted(), normalized].join('\n')),
  }
}

/** A serializer sends its schema without the metadata and rules that an operator has added, and must still find it. */
function fitsAnnotations(stored: SchemaContent, given: SchemaContent): boolean {
  return (['metadata', 'ruleSet'] as const).every(
    key => given[key] === undefined || isSameJson(stored[key], given[key]),
  )
}

/** One request is compared with every version of its subject. */
const fingerprints = new WeakMap<object, string>()

function isSameJson(a: unknown, b: unknown): boolean {
  const of = (json: unknown): unknown => {
    if (typeof json !== 'object' || json === null) return json
    if (!fingerprints.has(json)) fingerprints.set(json, fingerprint(JSON.stringify(withSortedKeys(json))))
    return fingerprints.get(json)
  }
  return of(a) === of(b)
}
