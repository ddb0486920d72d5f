import { lowerBound } from '../base/lower-bound.ts'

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

export type TransactionsState = {
  readonly open: readonly (readonly [producerId: number, open: Open])[]
  /** In the order of their markers. */
  readonly ended: readonly EndedTransaction[]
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

  constructor({ open, ended }: TransactionsState = { open: [], ended: [] }) {
    this.#open = new Map(open)
    this.#ended = [...ended]
  }

  get isEmpty(): boolean {
    return this.#open.size === 0 && this.#ended.length === 0
  }

  get state(): TransactionsState {
    return { open: [...this.#open], ended: [...this.#ended] }
  }

  /** Undefined: the producer has no transaction open. */
  openOf(producerId: number): Open | undefined {
    return this.#open.get(producerId)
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
  stableEnd(highWatermark: number): number {
    let end = Math.min(highWatermark, this.#firstOpen)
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

  /** Removes the records from this offset on. Transactions that ended there are open again. */
  cut(end: number): void {
    const reopened = this.#ended.splice(this.#endedBefore(end))
    this.#settled = Math.min(this.#settled, this.#ended.length)
    const open = new Map(this.#open)
    for (const { producerId, first, epoch } of reopened.reverse()) open.set(producerId, { first, epoch })
    const left = [...open].filter(([, { first }]) => first < end)
    this.#open = new Map(left.sort(([, a], [, b]) => a.first - b.first))
  }

  /** Forgets the transactions that ended before this offset: their records are deleted. */
  startAt(offset: number): void {
    const gone = this.#endedBefore(offset)
    this.#ended.splice(0, gone)
    this.#settled = Math.max(0, this.#settled - gone)
  }

  /** Takes over all that `other` knows. Nobody may use `other` any more. */
  replaceBy(other: Transactions): void {
    this.#open = other.#open
    this.#ended = other.#ended
    this.#settled = other.#settled
  }

  /** Forgets all transactions: the log goes on at another offset. */
  clear(): void {
    this.replaceBy(new Transactions())
  }
}
