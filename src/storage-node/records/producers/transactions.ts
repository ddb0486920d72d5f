import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { headerOf, isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import type { StoredRows } from '../segments/row-files.ts'

/** A transaction by its first record, and the epoch of its producer. */
type Open = {
  readonly first: number
  readonly epoch: number
  /** Left out by older releases, which did not count. */
  readonly sizes?: readonly Size[]
}

/** How many records a transaction has up to the offset `end`. There is one for each batch that may still be cut off, and one before. */
type Size = readonly [end: number, records: number]

/** An aborted transaction, with the number of its records and the offset after the last of them. */
export type Aborted = {
  readonly producerId: number
  readonly epoch: number
  readonly first: number
  readonly marker: number
  readonly records: number
  readonly end: number
}

/** A file of aborted transactions, in the order of their markers ({@link AbortedIndex}). */
export type AbortedPage = {
  /** Names the file. */
  readonly id: number
  readonly stored: StoredRows
  /** None of them began before this offset. */
  readonly from: number
  /** Those with a marker before this offset are forgotten, though the file still has them. */
  readonly keptFrom: number
  readonly lastMarker: number
  /** None of them began more offsets before its marker. */
  readonly span: number
  /** Records of all transactions in the file. */
  readonly records: number
}

const SIZES_MAX = 32

/** Everything that one producer wrote in a transaction, from its first record to the marker that ended it. */
export type EndedTransaction = Open & {
  readonly producerId: number
  readonly marker: number
  readonly isCommitted: boolean
  /** Every transaction that ends after this one began at this offset or later. */
  readonly nextFrom: number
}

/**
 * A transaction that was open when the log passed offsets whose records it lacks. Its marker may have been one of
 * them, so no later marker says how it ended. The producer's records from `first` up to `hole` wait for an outcome
 * from elsewhere.
 */
export type TransactionInDoubt = Open & { readonly producerId: number; readonly hole: number }

export type TransactionsState = {
  readonly open: readonly (readonly [producerId: number, open: Open])[]
  /** In the order of their markers. */
  readonly ended: readonly EndedTransaction[]
  /** Transactions that were aborted before those of `ended`. Left out: there are none. */
  readonly pages?: readonly AbortedPage[]
  /** Left out: an older release has made this state, which did not look for holes. */
  readonly inDoubt?: readonly TransactionInDoubt[]
}

/**
 * Transactions in one log, as its records show them. Consumers that want only committed records read up to the last stable offset (KIP-98): the first
 * record of which it is not known whether it is committed. They are told which producers' records to leave out.
 */
export class Transactions {
  /** In the order of their first records. */
  #open: Map<number, Open>
  #pages: readonly AbortedPage[]
  /** The aborted transactions that are in no page yet, and the committed ones whose markers may still be cut off. */
  #ended: EndedTransaction[]
  /** Number of transactions at the front of `#ended` that are aborted for good. */
  #settled = 0
  #inDoubt: readonly TransactionInDoubt[]
  #isChecked: boolean
  #highWatermark = 0

  constructor(
    { open, ended, inDoubt, pages = [] }: TransactionsState = { open: [], ended: [], inDoubt: [] },
  ) {
    this.#open = new Map(open)
    this.#pages = pages
    this.#ended = [...ended]
    this.#inDoubt = inDoubt ?? []
    this.#isChecked = inDoubt !== undefined
  }

  get isEmpty(): boolean {
    return this.#open.size + this.#ended.length + this.#inDoubt.length + this.#pages.length === 0
  }

  get state(): TransactionsState {
    const state = { open: [...this.#open], ended: [...this.#ended], pages: this.#pages }
    return this.#isChecked ? { ...state, inDoubt: this.#inDoubt } : state
  }

  /** False: an older release may have taken the marker of one transaction for that of another. */
  get isChecked(): boolean {
    return this.#isChecked
  }

  /** The open transactions by the ids of their producers, the oldest first. */
  get open(): ReadonlyMap<number, Open> {
    return this.#open
  }

  /** The oldest first. */
  get inDoubt(): readonly TransactionInDoubt[] {
    return this.#inDoubt
  }

  /** Notes that records are missing from this offset on, and that markers may be among them. */
  passHole(hole: number): void {
    if (this.#open.size === 0) return
    const passed = Array.from(this.#open, ([producerId, { first, epoch }]) => ({
      first,
      epoch,
      producerId,
      hole,
    }))
    this.#inDoubt = [...this.#inDoubt, ...passed]
    this.#open.clear()
  }

  /** Ends a doubt. The records of the transaction must be rewritten as ones that count, or be gone. */
  resolve({ first }: TransactionInDoubt): void {
    this.#inDoubt = this.#inDoubt.filter(one => one.first !== first)
  }

  /** Notes a batch of a transaction, from the offset `first` up to `end`, with so many records. */
  wrote(producerId: number, first: number, epoch: number, { end = first + 1, records = 1 } = {}): void {
    const open = this.#open.get(producerId) ?? { first, epoch }
    const { sizes = [] } = open
    const firm = sizes.findLastIndex(size => size[0] <= this.#highWatermark)
    const size: Size = [end, (sizes.at(-1)?.[1] ?? 0) + records]
    // A replica that catches up knows no high watermark for a long time.
    const kept = sizes.slice(Math.max(0, firm, sizes.length - SIZES_MAX))
    this.#open.set(producerId, { first: open.first, epoch: open.epoch, sizes: [...kept, size] })
  }

  /** Ends the producer's open transaction. `marker`: the offset of its commit or abort marker. */
  ended(producerId: number, marker: number, isCommitted: boolean): void {
    const open = this.#open.get(producerId)
    if (open === undefined) return
    this.#open.delete(producerId)
    const nextFrom = Math.min(marker + 1, this.#firstOpen)
    this.#ended.push({ ...open, producerId, marker, isCommitted, nextFrom })
  }

  get #firstOpen(): number {
    return this.#open.values().next().value?.first ?? Number.POSITIVE_INFINITY
  }

  /** Returns the last stable offset: for all records before it, it is known for good whether they are committed. */
  lastStableOffset(highWatermark: number): number {
    let end = Math.min(highWatermark, this.#firstOpen, this.#inDoubt[0]?.first ?? highWatermark)
    for (let i = this.#endedBefore(highWatermark); i < this.#ended.length; i++)
      end = Math.min(end, this.#ended[i]!.first)
    return end
  }

  get pages(): readonly AbortedPage[] {
    return this.#pages
  }

  /** Returns the aborted transactions that are in no page, and have records between these offsets. */
  abortedLately(from: number, to: number): Aborted[] {
    const found: Aborted[] = []
    for (let i = this.#endedBefore(from); i < this.#ended.length; i++) {
      const one = this.#ended[i]!
      if (!one.isCommitted && one.first < to) found.push(abortedOf(one))
      if (one.nextFrom >= to) break
    }
    return found
  }

  /** Returns the transactions that may go to a page: they are aborted for good, and their markers are before this offset. */
  pageable(before: number): Aborted[] {
    return this.#ended.slice(0, Math.min(this.#settled, this.#endedBefore(before))).map(abortedOf)
  }

  /** Notes that a page has the oldest transactions now. It replaces the page `before`; left out: it is new. */
  paged(page: AbortedPage, before?: AbortedPage): void {
    const count = this.#endedBefore(page.lastMarker + 1)
    this.#ended.splice(0, count)
    this.#settled -= count
    this.#pages =
      before === undefined ? [...this.#pages, page] : this.#pages.map(one => (one === before ? page : one))
  }

  /** Notes that markers before this offset are never cut off. Transactions that were committed there can be forgotten. */
  committed(highWatermark: number): void {
    this.#highWatermark = highWatermark
    const count = this.#endedBefore(highWatermark)
    if (count <= this.#settled) return
    const aborted = this.#ended.slice(this.#settled, count).filter(({ isCommitted }) => !isCommitted)
    const later = this.#ended.splice(count)
    this.#ended.length = this.#settled
    for (const one of [...aborted, ...later]) this.#ended.push(one)
    this.#settled += aborted.length
  }

  #endedBefore(offset: number): number {
    return lowerBound(this.#ended.length, i => this.#ended[i]!.marker < offset)
  }

  /**
   * Removes the records from this offset on. Transactions that ended there, or came into doubt there, are open again.
   * `recalled`: what {@link AbortedIndex.recall} has returned for this offset.
   */
  truncate(end: number, recalled: readonly Aborted[] = []): void {
    const { length } = this.#pages
    this.#pages = this.#pages.filter(({ lastMarker }) => lastMarker < end)
    if (this.#pages.length < length) {
      this.#ended = [...recalled.map(endedOf), ...this.#ended]
      this.#settled = 0
    }
    this.#highWatermark = Math.min(this.#highWatermark, end)
    const reopened = [
      ...this.#ended.splice(this.#endedBefore(end)),
      ...this.#inDoubt.filter(({ hole }) => hole >= end),
    ]
    this.#inDoubt = this.#inDoubt.filter(({ hole }) => hole < end)
    this.#settled = Math.min(this.#settled, this.#ended.length)

    const open = [...this.#open, ...reopened.map(one => [one.producerId, one] as const)]
    const left = open.filter(([, { first }]) => first < end).sort(([, a], [, b]) => a.first - b.first)
    this.#open = new Map(
      left.map(([id, { first, epoch, sizes = [] }]) => [
        id,
        { first, epoch, sizes: sizes.filter(size => size[0] <= end) },
      ]),
    )
  }

  /** Returns a copy that knows only what the batches before this offset have told. */
  before(end: number, recalled: readonly Aborted[]): Transactions {
    const copy = new Transactions({ ...this.state, inDoubt: this.#inDoubt })
    copy.truncate(end, recalled)
    return copy
  }

  /** Forgets the transactions that ended before this offset. They are deleted, or compaction has removed what was aborted. */
  forgetBefore(offset: number): void {
    this.#pages = this.#pages
      .filter(({ lastMarker }) => lastMarker >= offset)
      .map((page, i) => (i === 0 && page.keptFrom < offset ? { ...page, keptFrom: offset } : page))
    const gone = this.#endedBefore(offset)
    this.#ended.splice(0, gone)
    this.#settled = Math.max(0, this.#settled - gone)
    this.#inDoubt = this.#inDoubt.filter(({ hole }) => hole > offset)
  }

  /** Takes over all that `other` knows. Nobody may use `other` any more. */
  replaceBy(other: Transactions): void {
    this.#open = other.#open
    this.#pages = other.#pages
    this.#ended = other.#ended
    this.#settled = other.#settled
    this.#inDoubt = other.#inDoubt
    this.#isChecked = other.#isChecked
  }

  /** Forgets all transactions: the log goes on at another offset. */
  clear(): void {
    this.replaceBy(new Transactions())
  }
}

function abortedOf({ producerId, epoch, first, marker, sizes }: EndedTransaction): Aborted {
  const [end, records] = sizes?.at(-1) ?? [marker, 0]
  return { producerId, epoch, first, marker, records, end }
}

function endedOf({ records, end, ...aborted }: Aborted): EndedTransaction {
  return { ...aborted, sizes: [[end, records]], isCommitted: false, nextFrom: 0 }
}

/** True if one of these transactions has written the batch. */
export function isAbortedBy(aborted: readonly Aborted[], batch: Buffer): boolean {
  if (!isTransactional(batch)) return false
  const { producerId, baseOffset } = headerOf(batch)
  return aborted.some(
    one => one.producerId === producerId && one.first <= baseOffset && baseOffset < one.marker,
  )
}
