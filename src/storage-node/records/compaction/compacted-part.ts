import type { Gap } from '../gaps.ts'

export type CompactedState = {
  /** End of the compacted part, an offset: before it, only the newest record of each key is kept. Left out: 0. */
  readonly compacted?: number
  /** Oldest first. Left out by older releases, which knew only `thinned`. */
  readonly tombstones?: readonly Tombstones[]
  readonly thinned?: { readonly end: number; readonly since: number }
  /** Tombstones and markers before this offset have stayed long enough. Left out: 0. */
  readonly outlived?: number
  /** {@link CompactedPart.deleteHorizon}. Left out: the same as `outlived`. */
  readonly deleteHorizon?: number
  /** What is known of {@link CompactedPart.cleanEnd} beyond `compacted`. Left out: 0. */
  readonly cleanEnd?: number
  /** The offset of the first batch whose keys cannot be read. Left out: there is none. */
  readonly unreadable?: number
}

/** Offsets with tombstones or markers, whose older records are gone since the time `since` (epoch milliseconds). */
export type Tombstones = { readonly from: number; readonly end: number; readonly since: number }

const RANGES_MAX = 256

/**
 * The compacted part of a log, and where it has tombstones. A record without a value says that its key was deleted. It
 * stays for a time after the older records of the key were removed, so that consumers that had read those learn of the
 * deletion (KIP-534).
 */
export class CompactedPart {
  #end: number
  #tombstones: readonly Tombstones[]
  #outlived: number
  #deleteHorizon: number
  #cleanEnd: number
  #unreadable: number

  /** `now`: epoch milliseconds. */
  constructor(state: CompactedState, now: number) {
    const { compacted = 0, tombstones, thinned, outlived = 0, unreadable } = state
    this.#end = compacted
    const known = thinned?.end ?? 0
    const guessed = [
      { from: 0, end: known, since: thinned?.since ?? now },
      { from: known, end: compacted, since: now },
    ]
    this.#tombstones = tombstones ?? guessed.filter(({ from, end }) => from < end)
    this.#outlived = outlived
    this.#deleteHorizon = state.deleteHorizon ?? outlived
    this.#cleanEnd = state.cleanEnd ?? 0
    this.#unreadable = unreadable ?? Number.POSITIVE_INFINITY
  }

  get end(): number {
    return this.#end
  }

  get state(): CompactedState {
    const horizon = this.#deleteHorizon === this.#outlived ? {} : { deleteHorizon: this.#deleteHorizon }
    const copied = this.#cleanEnd > this.#end ? { ...horizon, cleanEnd: this.#cleanEnd } : horizon
    if (this.#end === 0) return copied
    const unreadable = Number.isFinite(this.#unreadable) ? { unreadable: this.#unreadable } : {}
    return {
      compacted: this.#end,
      tombstones: this.#tombstones,
      outlived: this.#outlived,
      ...copied,
      ...unreadable,
    }
  }

  get outlived(): number {
    return this.#outlived
  }

  /**
   * Tombstones and markers before this offset may be missing: compaction has removed them, here or at the replica from
   * which the records came. A leader tells it to its followers.
   */
  get deleteHorizon(): number {
    return this.#deleteHorizon
  }

  /** The log has no record that a tombstone or a marker before this offset ends. It may lie beyond the end of a log that is being copied. */
  get cleanEnd(): number {
    return Math.max(this.#cleanEnd, this.#end)
  }

  raiseDeleteHorizon(offset: number): void {
    this.#deleteHorizon = Math.max(this.#deleteHorizon, offset)
  }

  /**
   * Notes that the records from the offset `from` on come from a leader with this delete horizon. What was known of later
   * offsets holds for them only as far as that. `isFirst`: the log has no other records.
   */
  copiesFrom(from: number, deleteHorizon: number, isFirst: boolean): void {
    this.#cleanEnd = isFirst ? deleteHorizon : Math.min(this.#cleanEnd, Math.max(from, deleteHorizon))
  }

  /** Any later tombstone may be for a key of that batch, and any later marker for the batch itself. So they all stay. */
  get unreadable(): number {
    return this.#unreadable
  }

  /** Returns the tombstones before this offset whose older records were removed before this time. */
  due(time: number, offset: number): readonly Tombstones[] {
    const later = this.#tombstones.findIndex(({ since, from }) => since >= time || from >= offset)
    return this.#tombstones
      .slice(0, later < 0 ? undefined : later)
      .map(one => ({ ...one, end: Math.min(one.end, offset) }))
  }

  /** Notes that the log is compacted up to `end` now. `found`: the offsets of tombstones and markers among the new records. */
  reached(end: number, found: Gap | null, now: number): void {
    const range = found && { from: Math.max(found.from, this.#end), end: Math.min(found.to, end), since: now }
    this.#end = Math.max(this.#end, end)
    if (range !== null && range.from < range.end)
      this.#tombstones = joinedIfMany([...this.#tombstones, range])
  }

  /** Notes that tombstones and markers before this offset are gone, unless something else keeps them. */
  removedBefore(offset: number, unreadable: number): void {
    this.#outlived = Math.max(this.#outlived, offset)
    this.#forgetBefore(offset)
    this.#unreadable = Math.min(this.#unreadable, unreadable)
  }

  /**
   * Passes on batches of another replica, which replace the batches from this offset on. The other replica may have compacted less than this one. So
   * everything that is known of the replaced batches is forgotten before the new ones are there.
   */
  async *replacedBy(batches: AsyncIterable<Buffer>, from: number): AsyncGenerator<Buffer> {
    for await (const batch of batches) {
      this.#forgetFrom(from)
      yield batch
    }
  }

  truncate(offset: number): void {
    // The records that stay are as clean as they were.
    this.#cleanEnd = this.cleanEnd
    this.endsAt(offset)
    this.#forgetFrom(offset)
  }

  /** Notes where the log ends. Other records may get the offsets behind it. */
  endsAt(offset: number): void {
    this.#deleteHorizon = Math.min(this.#deleteHorizon, offset)
  }

  #forgetFrom(offset: number): void {
    if (offset >= this.#end) return
    this.#end = offset
    this.#outlived = Math.min(this.#outlived, offset)
    this.#tombstones = this.#tombstones
      .filter(({ from }) => from < offset)
      .map(one => ({ ...one, end: Math.min(one.end, offset) }))
    if (this.#unreadable >= offset) this.#unreadable = Number.POSITIVE_INFINITY
  }

  startAt(offset: number): void {
    this.#forgetBefore(offset)
    if (this.#unreadable < offset) this.#unreadable = Number.POSITIVE_INFINITY
  }

  #forgetBefore(offset: number): void {
    this.#tombstones = this.#tombstones
      .filter(({ end }) => end > offset)
      .map(one => ({ ...one, from: Math.max(one.from, offset) }))
  }
}

/** Joins the two ranges that are closest in time, if there are too many. The earlier one then waits for the later. */
function joinedIfMany(ranges: readonly Tombstones[]): readonly Tombstones[] {
  if (ranges.length <= RANGES_MAX) return ranges
  const apart = ranges.slice(1).map(({ since }, i) => since - ranges[i]!.since)
  const first = apart.indexOf(Math.min(...apart))
  return ranges.toSpliced(first, 2, { ...ranges[first + 1]!, from: ranges[first]!.from })
}
