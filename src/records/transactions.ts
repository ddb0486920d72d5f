import { lowerBound } from '../base/lower-bound.ts'
import { headerOf, isTransactional } from '../protocol/kafka/record-batch.ts'

/** A transaction by its first record, and the epoch of its producer. */
type Open = { readonly first: number; readonly epoch: number }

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
  /** All aborted transactions, and the committed ones whose markers may still be cut off. */
  #ended: EndedTransaction[]
  /** Number of transactions at the front of `#ended` that are aborted for good. */
  #settled = 0
  #inDoubt: readonly TransactionInDoubt[]
  #isChecked: boolean

  constructor({ open, ended, inDoubt }: TransactionsState = { open: [], ended: [], inDoubt: [] }) {
    this.#open = new Map(open)
    this.#ended = [...ended]
    this.#inDoubt = inDoubt ?? []
    this.#isChecked = inDoubt !== undefined
  }

  get isEmpty(): boolean {
    return this.#open.size === 0 && this.#ended.length === 0 && this.#inDoubt.length === 0
  }

  get state(): TransactionsState {
    const state = { open: [...this.#open], ended: [...this.#ended] }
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
    const passed = Array.from(this.#open, ([producerId, open]) => ({ ...open, producerId, hole }))
    this.#inDoubt = [...this.#inDoubt, ...passed]
    this.#open.clear()
  }

  /** Ends a doubt. The records of the transaction must be rewritten as ones that count, or be gone. */
  resolve({ first }: TransactionInDoubt): void {
    this.#inDoubt = this.#inDoubt.filter(one => one.first !== first)
  }

  wrote(producerId: number, first: number, epoch: number): void {
    if (!this.#open.has(producerId)) this.#open.set(producerId, { first, epoch })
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

  /** Transactions that were aborted, and have records between these offsets. */
  aborted(from: number, to: number): EndedTransaction[] {
    const found: EndedTransaction[] = []
    for (let i = this.#endedBefore(from); i < this.#ended.length; i++) {
      const one = this.#ended[i]!
      if (!one.isCommitted && one.first < to) found.push(one)
      if (one.nextFrom >= to) break
    }
    return found
  }

  /** True if a batch with this offset was written in a transaction that was aborted. */
  hasAborted(producerId: number, offset: number): boolean {
    return this.aborted(offset, offset + 1).some(one => one.producerId === producerId)
  }

  /** True if the records of this batch do not count. */
  isAborted(batch: Buffer): boolean {
    if (!isTransactional(batch)) return false
    const { producerId, baseOffset } = headerOf(batch)
    return this.hasAborted(producerId, baseOffset)
  }

  /** Notes that markers before this offset are never cut off. Transactions that were committed there can be forgotten. */
  committed(highWatermark: number): void {
    const count = this.#endedBefore(highWatermark)
    if (count <= this.#settled) return
    const aborted = this.#ended.slice(this.#settled, count).filter(({ isCommitted }) => !isCommitted)
    this.#ended.splice(this.#settled, count - this.#settled, ...aborted)
    this.#settled += aborted.length
  }

  #endedBefore(offset: number): number {
    return lowerBound(this.#ended.length, i => this.#ended[i]!.marker < offset)
  }

  /** Removes the records from this offset on. Transactions that ended there, or came into doubt there, are open again. */
  truncate(end: number): void {
    const reopened = [
      ...this.#ended.splice(this.#endedBefore(end)),
      ...this.#inDoubt.filter(({ hole }) => hole >= end),
    ]
    this.#inDoubt = this.#inDoubt.filter(({ hole }) => hole < end)
    this.#settled = Math.min(this.#settled, this.#ended.length)

    const open = reopened.map(({ producerId, first, epoch }) => [producerId, { first, epoch }] as const)
    const left = [...this.#open, ...open].filter(([, { first }]) => first < end)
    this.#open = new Map(left.sort(([, a], [, b]) => a.first - b.first))
  }

  /** Returns a copy that knows only what the batches before this offset have told. */
  before(end: number): Transactions {
    const copy = new Transactions({ ...this.state, inDoubt: this.#inDoubt })
    copy.truncate(end)
    return copy
  }

  /** Forgets the transactions that ended before this offset. They are deleted, or compaction has removed what was aborted. */
  forgetBefore(offset: number): void {
    const gone = this.#endedBefore(offset)
    this.#ended.splice(0, gone)
    this.#settled = Math.max(0, this.#settled - gone)
    this.#inDoubt = this.#inDoubt.filter(({ hole }) => hole > offset)
  }

  /** Takes over all that `other` knows. Nobody may use `other` any more. */
  replaceBy(other: Transactions): void {
    this.#open = other.#open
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
