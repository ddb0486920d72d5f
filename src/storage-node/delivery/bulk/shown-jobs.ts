import { lowerBound } from '../../../shared/base/lower-bound.ts'
import type { Traces } from '../../../shared/protocol/peers/bulk-messages.ts'
import { idHash } from '../schedule/id-hash.ts'

/** An entry takes about the memory of so many selected ids. */
const IDS_PER_ENTRY = 4

type Range = { readonly first: number; end: number; readonly page: number }

/** The jobs that the pages of one list have shown, and that may move to a source which it has yet to read. */
export class ShownJobs {
  /** The page of each name, by its hash. */
  readonly #pages = new Map<number, number>()
  readonly #names: number[][] = []
  /** By partition, in their order. A backlog takes one range for each page. */
  readonly #ranges = new Map<string, Range[]>()
  #rangeCount = 0

  get size(): number {
    return IDS_PER_ENTRY * (this.#pages.size + this.#rangeCount)
  }

  /** True if a page before this one has shown the job. */
  has({ names, record }: Traces, page: number): boolean {
    if (names.some(name => (this.#pages.get(hashOf(name)) ?? page) < page)) return true
    if (record === undefined) return false
    const ranges = this.#ranges.get(record.partition) ?? []
    const range = ranges[lowerBound(ranges.length, i => ranges[i]!.end <= record.offset)]
    return range !== undefined && range.first <= record.offset && range.page < page
  }

  /** A page that is asked for again replaces what it has shown before, and so do all pages behind it. */
  note(all: readonly Traces[], page: number): void {
    this.#forgetFrom(page)
    const hashes = all.flatMap(({ names }) => names.map(hashOf)).filter(hash => !this.#pages.has(hash))
    for (const hash of hashes) this.#pages.set(hash, page)
    this.#names[page] = hashes
    for (const { partition, offset } of all.flatMap(({ record }) => record ?? [])) {
      const ranges = this.#ranges.get(partition) ?? []
      const last = ranges.at(-1)
      this.#ranges.set(partition, ranges)
      if (last?.end === offset && last.page === page) last.end += 1
      else if (offset >= (last?.end ?? 0)) {
        ranges.push({ first: offset, end: offset + 1, page })
        this.#rangeCount += 1
      }
    }
  }

  #forgetFrom(page: number): void {
    for (const hash of this.#names.splice(page).flat()) this.#pages.delete(hash)
    for (const ranges of this.#ranges.values())
      for (; (ranges.at(-1)?.page ?? -1) >= page; this.#rangeCount--) ranges.pop()
  }
}

function hashOf(name: string): number {
  return idHash(Buffer.from(name))[0]
}
