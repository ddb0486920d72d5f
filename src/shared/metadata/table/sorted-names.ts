import { assert } from '../../base/assert.ts'
import { lowerBound } from '../../base/lower-bound.ts'

/**
 * Names, sorted only when they are asked for. Otherwise a node that replays its log would spend most of its time moving
 * 100,000 names for each new one. Lists that were handed out stay as they are.
 */
export class SortedNames {
  #sorted: readonly string[] = []
  /** New names, unordered. This is a list, as a set of hundreds of thousands takes three times the memory. */
  #added: string[] = []
  /** Removed names that are still in `#sorted` or `#added`. */
  readonly #removed = new Set<string>()

  /** Adds a name that is not there yet. */
  add(name: string): void {
    if (!this.#removed.delete(name)) this.#added.push(name)
  }

  /** Removes a name that is there. */
  remove(name: string): void {
    this.#removed.add(name)
  }

  /** Returns all names, sorted. */
  all(): readonly string[] {
    if (this.#added.length > 0 || this.#removed.size > 0) this.#merge()
    return this.#sorted
  }

  #merge(): void {
    const added = this.#added.filter(name => !this.#removed.has(name)).sort()
    const merged: string[] = []
    let next = 0
    for (const name of this.#sorted) {
      while (next < added.length && added[next]! < name) merged.push(added[next++]!)
      if (!this.#removed.has(name)) merged.push(name)
    }
    while (next < added.length) merged.push(added[next++]!)
    this.#sorted = merged
    this.#added = []
    this.#removed.clear()
  }

  /** Adds names that are sorted, and come after all that are there. */
  load(names: readonly string[]): void {
    const all = this.all().concat(names)
    for (let i = all.length - names.length; i < all.length; i++)
      assert(i === 0 || all[i - 1]! < all[i]!, 'names come sorted, each once')
    this.#sorted = all
  }
}

/** Returns the place where a name is, or belongs, in a sorted list. */
export function sortedPosition(names: readonly string[], name: string): number {
  return lowerBound(names.length, i => names[i]! < name)
}
