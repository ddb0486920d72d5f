import { DmqError } from 'dmq-wire/base/errors'
import type { SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import { lengthOf, type SchemaSource } from '../../shared/schemas/schema.ts'

/** Characters that go to the thread in one call. Others get their turn between two calls. */
const LENGTH_PER_CALL = 128 * 1024

export type AnalysisParts<Result, Kept> = {
  /** May throw a `DmqError`. */
  readonly sourceOf: (version: SchemaVersion) => SchemaSource
  readonly analyze: (sources: readonly SchemaSource[]) => Promise<(Result | null)[]>
  readonly keep: (result: Result, version: SchemaVersion) => Kept
}

/** Something that the thread finds out about stored schemas: about each once, and only when a request needs it. */
export class Analysis<Result, Kept> {
  readonly #parts: AnalysisParts<Result, Kept>
  /** Null: the stored schema does not parse. */
  readonly #kept = new WeakMap<SchemaVersion, Kept | null>()

  constructor(parts: AnalysisParts<Result, Kept>) {
    this.#parts = parts
  }

  /** Undefined: it is not learnt yet, or does not parse. */
  of(version: SchemaVersion): Kept | undefined {
    return this.#kept.get(version) ?? undefined
  }

  async learn(versions: readonly SchemaVersion[]): Promise<void> {
    for (let next = 0; next < versions.length;) {
      const sources = new Map<SchemaVersion, SchemaSource>()
      for (let length = 0; length < LENGTH_PER_CALL && next < versions.length; next++) {
        const source = this.#kept.has(versions[next]!) ? null : this.#sourceOrNull(versions[next]!)
        if (source !== null) sources.set(versions[next]!, source)
        length += source === null ? 0 : lengthOf(source)
      }
      const results = sources.size === 0 ? [] : await this.#resultsOf([...sources.values()])
      for (const [i, version] of [...sources.keys()].entries()) {
        const result = results[i] ?? null
        this.#kept.set(version, result === null ? null : this.#parts.keep(result, version))
      }
    }
  }

  /** One schema that takes too much must not spoil those beside it. */
  #resultsOf(sources: readonly SchemaSource[]): Promise<(Result | null)[]> {
    return this.#parts.analyze(sources).catch(async error => {
      if (!(error instanceof DmqError && error.code === 'SCHEMA_TOO_COMPLEX')) throw error
      return sources.length === 1
        ? [null]
        : (await Promise.all(sources.map(one => this.#resultsOf([one])))).flat()
    })
  }

  #sourceOrNull(version: SchemaVersion): SchemaSource | null {
    try {
      return this.#parts.sourceOf(version)
    } catch (error) {
      if (error instanceof DmqError) return null
      throw error
    }
  }
}
