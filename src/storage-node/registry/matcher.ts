import { DmqError } from 'dmq-wire/base/errors'
import { fingerprint } from '../../shared/io/fingerprint.ts'
import type { SchemaContent, SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { FormatCalls, Identity } from '../../shared/schemas/formats.ts'
import {
  invalidSchema,
  isDescriptor,
  quoted,
  SCHEMA_BYTES_MAX,
  type SchemaSource,
} from '../../shared/schemas/schema.ts'
import { Analysis } from './analysis.ts'
import { fitsAnnotations, hasSameAnnotations } from './annotations.ts'
import { contentOf } from './stored.ts'
import type { Subjects } from './subjects.ts'

/** Of more versions than this, only those with the right outline are parsed. */
const PARSED_MAX = 100

/** A schema that a client has sent, parsed. `content` has the text that would be stored, and references with real versions. */
export type Candidate = {
  readonly content: SchemaContent
  readonly source: SchemaSource
  readonly identity: Identity
  readonly outline: string
  readonly flaws: readonly string[]
  readonly normalize: boolean
}

/**
 * Finds the stored schemas that are the same as one that a client has sent. A topic from another registry has other spellings, so
 * stored schemas are parsed too. One that does not parse is found by its exact text only.
 */
export class Matcher {
  readonly #subjects: Subjects
  readonly #formats: FormatCalls
  readonly #identities: Analysis<Identity, Identity>
  readonly #outlines: Analysis<string, string>
  /** Ids by outline, and those that are not in there yet. */
  readonly #ids = new Map<string, Set<number>>()
  readonly #unindexed = new Set<number>()
  /** The key of `#ids` under which each id stands. */
  readonly #indexed = new Map<number, string>()

  constructor(subjects: Subjects, formats: FormatCalls) {
    this.#subjects = subjects
    this.#formats = formats
    this.#identities = new Analysis({
      sourceOf: version => subjects.sourceOf(version),
      analyze: sources => formats.call('identities', sources),
      keep: fingerprintsOf,
    })
    this.#outlines = new Analysis({
      sourceOf: version =>
        subjects.sourceOf(isDescriptor(version.schema) ? version : { ...version, references: [] }),
      analyze: sources => formats.call('outlines', sources),
      keep: outline => fingerprint(outline),
    })
    subjects.onVersion = ({ id }) => void this.#unindexed.add(id)
    subjects.onIdGone = id => this.#forget(id)
  }

  /** The entries of its indexes. */
  get size(): number {
    return this.#ids.size + this.#unindexed.size + this.#indexed.size
  }

  #forget(id: number): void {
    const outline = this.#indexed.get(id) ?? ''
    const ids = this.#ids.get(outline)
    if (ids?.delete(id) && ids.size === 0) this.#ids.delete(outline)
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
      const target = this.#subjects.target({ name, subject, version })
      if (target !== undefined) return { name, subject, version: target.version }
      throw invalidSchema(
        `the reference ${quoted(name)} names version ${version} of ${quoted(subject)}, which is not registered`,
      )
    })
    const normalize = wantsNormalized || this.#subjects.config(subject).normalize
    const source = this.#subjects.sourceOf({ ...given, references })
    const { text, identity, outline, flaws } = await this.#formats.call('spellings', source)
    // An import keeps its text, and with it the GUID that its records may name.
    const isRewritten = normalize && this.#subjects.mode(subject) !== 'IMPORT'
    const content = contentOf({ ...given, references, schema: isRewritten ? text.normalized : text.plain })
    return {
      content,
      source,
      identity: fingerprintsOf(identity, content),
      outline: fingerprint(outline),
      flaws,
      normalize,
    }
  }

  /** Returns the newest of these versions that has exactly this text. That needs no parser, so it also finds what does not parse. */
  withText(versions: readonly SchemaVersion[], given: SchemaContent): SchemaVersion | undefined {
    return versions.findLast(
      stored =>
        stored.schema === given.schema &&
        stored.schemaType === given.schemaType &&
        hasSameReferences(stored, given) &&
        fitsAnnotations(stored, given),
    )
  }

  /** Returns the newest of these versions that is the same schema, also with the types of its references written out. */
  async among(versions: readonly SchemaVersion[], candidate: Candidate): Promise<SchemaVersion | undefined> {
    const { content, identity } = candidate
    const fitting = await this.#narrowed(
      versions.filter(stored => stored.schemaType === content.schemaType && fitsAnnotations(stored, content)),
      candidate,
    )
    const isWrittenOut = (stored: SchemaVersion): boolean =>
      this.#identities.of(stored)?.resolved === (identity.resolved ?? identity.normalized) &&
      (content.references === undefined || hasSameReferences(stored, content))
    return (await this.#same(fitting, candidate)) ?? fitting.findLast(isWrittenOut)
  }

  /** Returns a version of any subject that is the same schema, with the same metadata and rules. */
  async anywhere(candidate: Candidate): Promise<SchemaVersion | undefined> {
    const firstOf = (id: number): SchemaVersion[] => [...this.#subjects.withId(id).values().take(1)]
    const ids = [...this.#unindexed]
    const versions = ids.flatMap(firstOf)
    await this.#outlines.learn(versions)
    for (const id of ids) this.#unindexed.delete(id)
    for (const version of versions) {
      const outline = this.#outlines.of(version)
      if (outline === undefined || this.#subjects.withId(version.id).size === 0) continue
      this.#ids.set(outline, (this.#ids.get(outline) ?? new Set<number>()).add(version.id))
      this.#indexed.set(version.id, outline)
    }
    const similar = [...(this.#ids.get(candidate.outline) ?? [])].flatMap(firstOf)
    return this.#same(
      similar.filter(stored => hasSameAnnotations(stored, candidate.content)),
      candidate,
    )
  }

  async #narrowed(
    versions: readonly SchemaVersion[],
    { outline }: Candidate,
  ): Promise<readonly SchemaVersion[]> {
    if (versions.length <= PARSED_MAX) return versions
    await this.#outlines.learn(versions)
    const mayBeWrittenOut = (stored: SchemaVersion): boolean =>
      stored.schemaType === 'AVRO' && stored.references !== undefined
    return versions.filter(stored => this.#outlines.of(stored) === outline || mayBeWrittenOut(stored))
  }

  async #same(
    versions: readonly SchemaVersion[],
    { identity, normalize }: Candidate,
  ): Promise<SchemaVersion | undefined> {
    await this.#identities.learn(versions)
    const same = versions.filter(stored => this.#identities.of(stored)?.normalized === identity.normalized)
    if (normalize) return same.at(-1)
    return (
      same.findLast(stored => this.#identities.of(stored)!.plain === identity.plain) ??
      same.findLast(stored => this.#hasLostItsOrder(stored))
    )
  }

  /** Other registries print a file in an order of their own. Karapace sorts keys, which also shows in a schema that was imported. */
  #hasLostItsOrder(stored: SchemaVersion): boolean {
    const { plain, normalized } = this.#identities.of(stored)!
    return this.#subjects.isForeign(stored) || (stored.schemaType === 'JSON' && plain === normalized)
  }
}

function fingerprintsOf({ plain, normalized, resolved }: Identity, content: SchemaContent): Identity {
  const of = (...parts: string[]): string => fingerprint([content.schemaType, ...parts].join('\n'))
  const named = referenceTexts(content)
  return {
    plain: of(...named, plain),
    normalized: of(...named.toSorted(), normalized),
    resolved: resolved === undefined ? undefined : of(resolved),
  }
}

function hasSameReferences(a: SchemaContent, b: SchemaContent): boolean {
  return referenceTexts(a).join() === referenceTexts(b).join()
}

function referenceTexts({ references = [] }: SchemaContent): string[] {
  return references.map(({ name, subject, version }) => JSON.stringify([name, subject, version]))
}
