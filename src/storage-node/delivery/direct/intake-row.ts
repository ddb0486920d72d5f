import type { Beginning } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { Store } from '../tracked/store.ts'
import type { Transaction } from '../tracked/transaction.ts'

/** A record that has had its status, and is not known to be accepted. Its time tells it from another at its offset. */
export type Entry = readonly [partition: number, offset: number, timestamp: number]
/** The offset behind the last record of a partition that the schedule knows. */
export type End = readonly [partition: number, end: number]

type Stored = { readonly entries: readonly Entry[]; readonly ends: readonly End[] }

const ROW = { list: 'counters', sortKey: 1, turn: 0 } as const
const ENTRY_BYTES = 48
const NOTHING: Stored = { entries: [], ends: [] }

const nameOf = (partition: number, offset: number): string => `${partition} ${offset}`

/** What a schedule knows of the records that its intake has taken in. */
export class IntakeRow {
  /** False: no intake has run, or the schedule has lost that it has. */
  readonly wasStored: boolean
  readonly #entries: Map<string, Entry>
  readonly #ends: Map<number, number>
  /** What a transaction has added that is not appended yet. */
  readonly #addedBy = new WeakMap<Transaction, Stored>()

  private constructor(stored: Stored | undefined) {
    this.wasStored = stored !== undefined
    this.#entries = new Map(stored?.entries.map(entry => [nameOf(entry[0], entry[1]), entry]))
    this.#ends = new Map(stored?.ends)
  }

  static async load(store: Store): Promise<IntakeRow> {
    return new IntakeRow(await store.valueAt<Stored>(store.rowOf('intake')))
  }

  get entries(): Entry[] {
    return [...this.#entries.values()]
  }

  endOf(partition: number): number {
    return this.#ends.get(partition) ?? 0
  }

  has({ partition, offset, record }: Beginning): boolean {
    return (
      this.#entries.size > 0 &&
      record !== undefined &&
      this.#entries.get(nameOf(partition, offset))?.[2] === record.timestamp
    )
  }

  /** Returns the room that it takes in a batch, with further entries. */
  bytesWith(entries: number): number {
    return ENTRY_BYTES * (this.#entries.size + this.#ends.size + 2 * entries)
  }

  /** The next {@link write} leaves these out. */
  forget(all: readonly { readonly partition: number; readonly offset: number }[]): void {
    for (const { partition, offset } of all) this.#entries.delete(nameOf(partition, offset))
  }

  write(transaction: Transaction, { entries = [], ends = [] }: Partial<Stored> = {}): void {
    const before = this.#addedBy.get(transaction) ?? NOTHING
    const added = { entries: [...before.entries, ...entries], ends: [...before.ends, ...ends] }
    this.#addedBy.set(transaction, added)
    const stored: Stored = {
      entries: [...this.#entries.values(), ...added.entries],
      ends: [...raise(new Map(this.#ends), added.ends)],
    }
    transaction.addRow('intake', '', stored, ROW)
    transaction.onEnd.push(isStored => {
      if (!isStored) return
      for (const entry of entries) this.#entries.set(nameOf(entry[0], entry[1]), entry)
      raise(this.#ends, ends)
    })
  }
}

function raise(ends: Map<number, number>, to: readonly End[]): Map<number, number> {
  for (const [partition, end] of to) if (end > (ends.get(partition) ?? 0)) ends.set(partition, end)
  return ends
}
