import type { CursorFacts } from '../../../../shared/protocol/peers/subscription-messages.ts'
import { Lane } from '../../rules/keys/key-lanes.ts'
import type { Parking } from '../../rules/keys/parking.ts'
import { turnOf } from '../../rules/table/turn.ts'
import { withoutLimit } from '../../store/capacity.ts'
import { wantedKeyOf } from '../../store/keys/wanted-key.ts'
import type { Store } from '../../store/store.ts'
import type { OpenTransaction } from '../../store/transaction.ts'
import { type Cursor, isPurgeOf, type Purge, withLost, withoutPassedPurges } from '../cursor.ts'
import type { StoredCursor } from '../stored-cursor.ts'
import { inTheirOrder, type Span, spanBefore } from './spans.ts'

/** A row of a span takes no more, beside the settings in it. */
const ROW_BYTES = 400

/** `next`: where a reader has to begin for its first span. It may be further than that span says, since a scan is not stored. */
export type ParkedKey = { spans: readonly Span[]; next: number; servedAt: number }

/** The spans of a queue's parked keys, as its last transaction has left them. */
export class ParkedKeys {
  /** The spans up to this serial take no further events. */
  closedUpTo = 0
  /** The `where` and the `keyBy` of this leader's last round. */
  selected = ''
  /** It grows whenever records that a reader has fetched may be gone. */
  cuts = 0
  readonly all = new Map<number, ParkedKey>()
  /** Their events, by partition. */
  readonly #events: number[] = []
  readonly #store: Store
  readonly #cursor: StoredCursor
  #loading: Promise<void> | null = null

  constructor(store: Store, cursor: StoredCursor) {
    this.#store = store
    this.#cursor = cursor
  }

  get parking(): Parking {
    const { rules, steps, keys } = this.#store
    return { rules, limits: steps.parking, keys: keys.required.size }
  }

  laneOf(keyHash: number): Lane {
    return this.#store.keys.required.get(keyHash) ?? new Lane(keyHash)
  }

  /** Resolves when the spans are read, and fit the cursor. That must have begun. */
  async ready(): Promise<void> {
    await this.#loaded()
    const stored = this.#cursor
    while (stored.latest.parkedBefore !== undefined) {
      const ends = stored.latest.parkedBefore
      this.cuts += 1
      await this.rewrite(
        span => spanBefore(span, stored.latest.parkedBefore?.[span.partition] ?? 0),
        () => stored.latest.parkedBefore === ends,
      )
      await this.#store.writeMany(transaction => {
        if (stored.latest.parkedBefore === ends)
          stored.put(transaction, { ...stored.latest, parkedBefore: undefined })
      })
    }
  }

  /** For a queue that was made again beside its kept log, and has no topic. */
  async dropAll(): Promise<void> {
    await this.#loaded()
    await this.rewrite(
      () => null,
      () => true,
    )
  }

  #loaded(): Promise<void> {
    this.#loading ??= this.#load().catch(error => {
      this.#loading = null
      throw error
    })
    return this.#loading
  }

  async #load(): Promise<void> {
    const store = this.#store
    // In the order of the log, neighbours share the read of their batch.
    const rows = store.table.slice('parked').sort((a, b) => a.offset - b.offset)
    const found = await Array.fromAsync(rows, row => store.valueAt<Span>(row, 'parked'))
    const spans = found.filter(span => span !== undefined).sort(inTheirOrder)
    for (const [keyHash, own] of Map.groupBy(spans, span => span.keyHash)) this.set(keyHash, own)
  }

  set(keyHash: number, spans: readonly Span[]): void {
    const [first] = spans
    const known = this.all.get(keyHash)
    for (const { partition, count } of known?.spans ?? NO_SPANS) this.#events[partition]! -= count
    for (const { partition, count } of spans) this.#events[partition] = (this.#events[partition] ?? 0) + count
    if (first === undefined) return void this.all.delete(keyHash)
    const scanned =
      known !== undefined && known.spans[0]!.serial === first.serial ? Math.min(known.next, first.last) : 0
    const next = Math.max(first.next, scanned)
    // A copy has no space to grow, which would take more than the span.
    this.all.set(keyHash, { spans: spans.slice(), next, servedAt: known?.servedAt ?? 0 })
  }

  /** Changes all spans, in as many transactions as that takes, and for as long as `isValid` holds. `areLost`: the events of those that end count as lost. */
  async rewrite(change: (span: Span) => Span | null, isValid: () => boolean, areLost = false): Promise<void> {
    const keys = [...this.all].flatMap(([keyHash, { spans }]) =>
      spans.some(span => change(span) !== span) ? [keyHash] : [],
    )
    while (keys.length > 0 && isValid())
      await this.#store.writeMany(transaction => {
        const changes = new SpanChanges(this, transaction)
        while (keys.length > 0 && isValid() && (changes.size === 0 || !transaction.isHalfFull)) {
          const span = changes.of(keys.at(-1)!).find(one => change(one) !== one)
          if (span === undefined) keys.pop()
          else changes.replace(span, change(span), areLost ? span.count : 0)
        }
        const { latest } = this.#cursor
        const cursor = changes.write(latest)
        if (cursor !== latest) this.#cursor.put(transaction, cursor)
      })
  }

  /** True if a purge may match parked events. `changed`: the spans of the keys that an open transaction has changed. */
  awaits(purge: Purge, changed: ReadonlyMap<number, readonly Span[]> = new Map()): boolean {
    const wanted = wantedKeyOf(purge.filter)?.hash
    const mayMatch = (span: Span): boolean =>
      isPurgeOf({ ...purge, sparesParked: false }, span, span.next) &&
      (span.keyBy !== purge.keyBy || (wanted ?? span.keyHash) === span.keyHash)
    if (changed.values().some(spans => spans.some(mayMatch))) return true
    return this.all.entries().some(([keyHash, { spans }]) => !changed.has(keyHash) && spans.some(mayMatch))
  }

  counts(partitions: number): Pick<CursorFacts, 'parked' | 'parkedStartable' | 'parkedBlocked'> {
    const parked = Array.from({ length: partitions }, (_, partition) => this.#events[partition] ?? 0)
    const { parkedStartable = 0, parkedBlocked = 0 } = this.all.size > 0 ? this.#store.keys.required.sums : {}
    return { parked, parkedStartable, parkedBlocked }
  }

  /** Returns offsets by partition that are no further than any parked event. */
  notBeyond(offsets: readonly number[]): number[] {
    const firsts = [...offsets]
    for (const { spans, next } of this.all.values())
      for (const [i, span] of spans.entries())
        firsts[span.partition] = Math.min(firsts[span.partition]!, i === 0 ? next : span.next)
    return firsts
  }
}

/** What one transaction does to the spans. */
export class SpanChanges {
  readonly #parked: ParkedKeys
  readonly #transaction: OpenTransaction
  readonly #spans = new Map<number, Span[]>()
  /** By their serials. Null: it is deleted. */
  readonly #rows = new Map<number, Span | null>()
  readonly #lost: { readonly partition: number; readonly count: number }[] = []

  constructor(parked: ParkedKeys, transaction: OpenTransaction) {
    this.#parked = parked
    this.#transaction = transaction
  }

  get size(): number {
    return this.#rows.size
  }

  of(keyHash: number): readonly Span[] {
    return this.#spans.get(keyHash) ?? this.#parked.all.get(keyHash)?.spans ?? NO_SPANS
  }

  /** Stores a new span of its key, or the next version of one. */
  put(span: Span): void {
    const spans = this.#spans.getOrInsertComputed(span.keyHash, () => this.of(span.keyHash).slice())
    // A key may have thousands of spans, and nearly always its last one changes.
    const index = spans.findLastIndex(one => inTheirOrder(one, span) <= 0)
    const isKnown = spans[index]?.serial === span.serial
    if (!isKnown) withoutLimit(this.#transaction)(1)
    spans.splice(isKnown ? index : index + 1, Number(isKnown), span)
    this.#change(span, span)
  }

  /** `lost`: if the span ends, so many of its events were deleted before they were read. */
  replace(before: Span, after: Span | null, lost: number): void {
    if (after !== null) return this.put(after)
    this.#spans.set(
      before.keyHash,
      this.of(before.keyHash).filter(({ serial }) => serial !== before.serial),
    )
    this.#change(before, null)
    if (lost > 0 && before.replay === null) this.#lost.push({ partition: before.partition, count: lost })
  }

  #change({ serial, where, keyBy }: Span, row: Span | null): void {
    if (!this.#rows.has(serial)) this.#transaction.reserve(ROW_BYTES + 3 * (where.length + keyBy.length))
    this.#rows.set(serial, row)
  }

  /** Writes the rows. Returns the cursor as it is to be stored with them: the same object if it needs no change. */
  write(cursor: Cursor): Cursor {
    const transaction = this.#transaction
    for (const [serial, span] of this.#rows)
      if (span === null) transaction.deleteRow('parked', serial)
      else {
        const { count: sortKey, turn, keyHash } = span
        transaction.setRow('parked', serial, span, { list: 'parked', sortKey, turn: turnOf(turn), keyHash })
      }
    transaction.whenEnded(isStored => {
      for (const [keyHash, spans] of isStored ? this.#spans : []) this.#parked.set(keyHash, spans)
    })
    const counted = this.#lost.reduce((own, { partition, count }) => withLost(own, partition, count), cursor)
    return withoutPassedPurges(counted, purge => this.#parked.awaits(purge, this.#spans))
  }
}

const NO_SPANS: readonly Span[] = []
