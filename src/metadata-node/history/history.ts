import { lowerBound } from '../../shared/base/lower-bound.ts'
import type { HistoryEntry } from './entry.ts'

export type HistoryBounds = { readonly entriesMax: number; readonly bytesMax: number }

const BOUNDS: HistoryBounds = { entriesMax: 20_000, bytesMax: 8 * 1024 * 1024 }

/** Effects of the newest commands, oldest first, bounded in number and bytes. Older ones are forgotten, half of them at a time. */
export class History {
  readonly #bounds: HistoryBounds
  #entries: HistoryEntry[] = []
  #bytes = 0
  /** Version after which every entry is here. */
  #from: number

  constructor(from: number, entries: readonly HistoryEntry[] = [], bounds = BOUNDS) {
    this.#from = from
    this.#bounds = bounds
    for (const entry of entries) this.add(entry)
  }

  get from(): number {
    return this.#from
  }

  get entries(): readonly HistoryEntry[] {
    return this.#entries
  }

  add(entry: HistoryEntry): void {
    this.#entries.push(entry)
    this.#bytes += bytesOf(entry)
    const { entriesMax, bytesMax } = this.#bounds
    if (this.#entries.length > entriesMax || this.#bytes > bytesMax) this.#forget()
  }

  /** Forgets half of the entries at once, so that this costs nothing per command. The newest entry stays, whatever its size. */
  #forget(): void {
    const { entriesMax, bytesMax } = this.#bounds
    const last = this.#entries.length - 1
    let dropped = 0
    while (dropped < last && (this.#bytes > bytesMax / 2 || this.#entries.length - dropped > entriesMax / 2))
      this.#bytes -= bytesOf(this.#entries[dropped++]!)
    if (dropped > 0) this.#from = this.#entries[dropped - 1]!.version
    this.#entries = this.#entries.slice(dropped)
  }

  /** Returns the position of the first entry after `version`. */
  positionAfter(version: number): number {
    return lowerBound(this.#entries.length, i => this.#entries[i]!.version <= version)
  }

  /** Returns the newest entry for which `is` is true. */
  newest(is: (entry: HistoryEntry) => boolean): HistoryEntry | null {
    return this.#entries.findLast(is) ?? null
  }
}

/** Estimates the memory of an entry: a partition before and after the change is two objects of a dozen fields. */
function bytesOf({ text, topics, partitions }: HistoryEntry): number {
  return 300 + text.length + 16 * topics.length + 256 * partitions.length
}
