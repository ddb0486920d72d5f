import type { SegmentRef, TierRow } from '../../shared/metadata/tier.ts'
import { type Footer, joined, type ListEntry, type Span } from './footer.ts'
import { folderIn, nameIn, newestFirst } from './keys.ts'
import { DamagedObject, type TierStore } from './tier-store.ts'

/** A lost footer is replaced by one of the segments that lie at most this many numbers before it. */
const PREDECESSORS_MAX = 64

/** The segments of a partition up to `last`, from `start` to `end`. */
export type Listing = Pick<TierRow, 'start' | 'end' | 'last' | 'latest' | 'bytes' | 'records'>

/** `standsFor`: set if its footer is lost. It then stands for all segments from this number on that could not be read. */
export type Segment = ListEntry & { readonly standsFor?: number }

export const UNKNOWN_TIME = Number.MAX_SAFE_INTEGER

export function isSingle({ firstNumber, ref }: ListEntry): boolean {
  return firstNumber === ref.number
}

/**
 * Reads the list of a partition's remote segments. It works like a counter in base 64: each footer names up to 63 single segments
 * before it, 63 groups of 64, and so on. A group points to the footer of its last segment, which expires last. So retention rewrites
 * nothing, and a lookup among ten million segments reads five footers.
 */
export class SegmentTree {
  readonly #store: TierStore
  readonly #listing: Listing

  constructor(store: TierStore, listing: Listing) {
    this.#store = store
    this.#listing = listing
  }

  /** Yields the single segments that `wants`, in their order. It is asked about each group first, and again after each wait. */
  async *segments(wants: (entry: ListEntry) => boolean, group = this.#all): AsyncGenerator<Segment> {
    for (const entry of group === null ? [] : await this.#membersOf(group)) {
      if (entry.to <= this.#listing.start || !wants(entry)) continue
      if (isSingle(entry)) yield entry
      else yield* this.segments(wants, entry)
    }
  }

  async first(wants: (entry: ListEntry) => boolean): Promise<Segment | null> {
    for await (const segment of this.segments(wants)) return segment
    return null
  }

  /** Returns the list for the footer of the next segment. */
  async listBefore(number: number, groupSize: number): Promise<ListEntry[]> {
    const all = this.#all
    if (all === null) return []
    const footer = await this.#store.footer(all.ref).catch(nullIfDamaged)
    // What is pieced together without a footer is never stored: the object may be put back.
    if (footer === null) return [all]
    let list = cutAt(listOf(all.ref, footer), all.to).filter(({ to }) => to > this.#listing.start)
    for (let size = groupSize; number % size === 0 && size <= number; size *= groupSize) {
      const members = list.filter(({ firstNumber }) => firstNumber >= number - size)
      const first = members[0]
      const last = members.at(-1)
      if (first === undefined) break
      const group = { ...joined(first.from, members), firstNumber: first.firstNumber, ref: last!.ref }
      list = [...list.slice(0, -members.length), group]
    }
    return list
  }

  /** Adds up the segments with records from the start on. Of the first chunk, a share of the records counts. */
  async totals(): Promise<{ readonly bytes: number; readonly records: number }> {
    const { start } = this.#listing
    let bytes = 0
    let records = 0
    const isCut = (entry: ListEntry): boolean => {
      if (entry.from < start) return true
      bytes += entry.bytes
      records += entry.records
      return false
    }
    for await (const cut of this.segments(isCut)) {
      bytes += cut.bytes
      for (const one of (await this.#store.footer(cut.ref).catch(nullIfDamaged))?.chunks ?? [cut])
        if (one.to > start)
          records += Math.round(one.records * Math.min(1, (one.to - start) / (one.to - one.from)))
    }
    return { bytes, records }
  }

  /** All segments as one group; null: there is none. */
  get #all(): ListEntry | null {
    const { start: from, end: to, last: ref, latest, bytes, records } = this.#listing
    if (ref === null || to <= from) return null
    return { from, to, bytes, records, latest, maxTimestamp: UNKNOWN_TIME, firstNumber: 0, ref }
  }

  async #membersOf(group: ListEntry): Promise<Segment[]> {
    const footer = await this.#store.footer(group.ref).catch(nullIfDamaged)
    const all = footer === null ? await this.#withoutFooter(group) : listOf(group.ref, footer)
    return cutAt(all, group.to).filter(({ ref }) => ref.number >= group.firstNumber)
  }

  /** The predecessor has the list too. Of several objects with one number, the one that was uploaded last was committed. */
  async #withoutFooter(group: ListEntry): Promise<Segment[]> {
    const { key, number } = group.ref
    const folder = folderIn(key)
    const lowest = Math.max(group.firstNumber, number - PREDECESSORS_MAX)
    const listed = await Array.fromAsync(this.#store.list(folder, lowest, number))
    const older = listed.filter(({ leaderEpoch }) => leaderEpoch <= nameIn(key)!.leaderEpoch)
    let before: ListEntry[] = []
    for (let one = number - 1; one >= lowest && before.length === 0; one--) {
      const [candidate] = older.filter(each => each.number === one).sort(newestFirst)
      const ref = candidate && (await this.#store.refOf(candidate).catch(nullIfDamaged))
      const footer = ref && (await this.#store.footer(ref).catch(nullIfDamaged))
      if (footer) before = listOf(ref, footer)
    }
    // Its times are not known. Searches must meet the damage, and retention must not pass it before the segments behind it.
    const times = { maxTimestamp: UNKNOWN_TIME, latest: group.latest }
    const from = before.at(-1)?.to ?? group.from
    const standsFor = Math.max(group.firstNumber, (before.at(-1)?.ref.number ?? -1) + 1)
    const lost = {
      ...joined(from, []),
      ...times,
      to: group.to,
      firstNumber: number,
      ref: group.ref,
      standsFor,
    }
    return [...before, lost]
  }
}

function listOf(ref: SegmentRef, { earlier, span }: Footer): ListEntry[] {
  return [...earlier, { ...span, firstNumber: ref.number, ref }]
}

/** A clone's list ends with its snapshot, wherever the objects of its original do. What is cut has no known largest timestamp. */
export function cutAt<Entry extends Span>(entries: readonly Entry[], end: number): Entry[] {
  return entries
    .filter(({ from, to }) => to <= end || from < end)
    .map(entry => (entry.to <= end ? entry : { ...entry, to: end, maxTimestamp: UNKNOWN_TIME }))
}

export function nullIfDamaged(error: unknown): null {
  if (!(error instanceof DamagedObject)) throw error
  return null
}
