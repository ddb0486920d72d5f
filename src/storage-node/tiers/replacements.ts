import type { OffsetRange } from '../../shared/metadata/tier.ts'
import type { Footer } from './footer.ts'
import type { ListedReplacement } from './keys.ts'
import { rangesWithout } from './offset-ranges.ts'
import { nullIfDamaged } from './segment-tree.ts'
import type { TierStore } from './tier-store.ts'

export type ReplacementsParts = {
  readonly store: TierStore
  /** Returns the folders of the partition. */
  readonly folders: () => readonly string[]
  /** False for an object whose records this replica has never had, such as those of the original of a clone. */
  readonly fits: (footer: Footer) => boolean
}

/**
 * The objects in which replicas have uploaded again what the bucket had lost. No list names them, since footers are never rewritten.
 * They are looked for by their offsets, and only where a listed object is missing or damaged.
 */
export class Replacements {
  readonly #parts: ReplacementsParts

  constructor(parts: ReplacementsParts) {
    this.#parts = parts
  }

  /** Yields the sound footers of those that have offsets of a range. It reads past the cache, and so proves that they are there. */
  async *in({ from, to }: OffsetRange): AsyncGenerator<Footer> {
    for (const folder of this.#parts.folders())
      for await (const listed of this.#parts.store.listReplacements(folder, from)) {
        const footer = listed.from < to ? await this.#footerOf(listed).catch(nullIfDamaged) : null
        if (footer !== null && this.#parts.fits(footer)) yield footer
      }
  }

  async #footerOf({ key, bytes }: ListedReplacement): Promise<Footer> {
    const { store } = this.#parts
    return store.readFooter(await store.refOf({ key, bytes, number: 0 }))
  }

  /** Returns the offsets of these ranges that no replacement has. The ranges must be ascending. */
  async lacking(ranges: readonly OffsetRange[]): Promise<OffsetRange[]> {
    if (ranges.length === 0) return []
    const found: OffsetRange[] = []
    for await (const { span } of this.in({ from: ranges[0]!.from, to: ranges.at(-1)!.to })) found.push(span)
    return rangesWithout(ranges, found)
  }
}
