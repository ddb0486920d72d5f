import type { Beginning } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { Store } from '../job-store/store.ts'
import type { OpenTransaction } from '../job-store/transaction.ts'

/** A record that has had its status, and is not known to be accepted. Its time tells it from another at its offset. */
export type Entry = readonly [partition: number, offset: number, timestamp: number]
/** The offset of a partition before which the schedule has had all records. In an ordered queue it may have had later ones too. */
export type End = readonly [partition: number, end: number]

/** `round`: it grows with each round of the intake, and the share group is told it. */
type Added = { readonly entries: readonly Entry[]; readonly ends: readonly End[]; readonly round: number }
/** `topicId`: the topic in which the ends are meant. */
type Stored = Added & { readonly topicId: string }

const ROW = { list: 'counters', sortKey: 1 } as const
const ENTRY_BYTES = 48
const NOTHING: Added = { entries: [], ends: [], round: 0 }

const nameOf = (partition: number, offset: number): string => `${partition} ${offset}`

/** What a schedule knows of the records that its intake has taken in. */
export class IntakeRow {
  /** False: no intake has run, or the schedule has lost that it has. */
  readonly wasStored: boolean
  readonly #entries: Map<string, Entry>
  readonly #ends: Map<number, number>
  #topicId: string
  #round: number
  /** What a transaction has added that is not appended yet. */
  readonly #addedBy = new WeakMap<OpenTransaction, Added>()

  private constructor(stored: Stored | undefined) {
    this.wasStored = stored !== undefined
    this.#entries = new Map(stored?.entries.map(entry => [nameOf(entry[0], entry[1]), entry]))
    this.#ends = new Map(stored?.ends)
    this.#topicId = stored?.topicId ?? ''
    this.#round = stored?.round ?? 0
  }

  static async load(store: Store): Promise<IntakeRow> {
    return new IntakeRow(await store.valueAt<Stored>(store.rowOf('intake')))
  }

  get entries(): Entry[] {
    return [...this.#entries.values()]
  }

  get round(): number {
    return this.#round
  }

  endOf(partition: number): number {
    return this.#ends.get(partition) ?? 0
  }

  /** Takes over how far the share group has come. A topic that was restored or created again has new records at old offsets. */
  limitEnds(topicId: string, ofGroup: readonly number[]): void {
    if (topicId !== this.#topicId) this.#ends.clear()
    this.#topicId = topicId
    for (const [partition, end] of this.#ends)
      this.#ends.set(partition, Math.min(end, ofGroup[partition] ?? 0))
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

  write(transaction: OpenTransaction, { entries = [], ends = [], round = 0 }: Partial<Added> = {}): void {
    const before = this.#addedBy.get(transaction) ?? NOTHING
    const added = {
      entries: [...before.entries, ...entries],
      ends: [...before.ends, ...ends],
      round: Math.max(before.round, round),
    }
    this.#addedBy.set(transaction, added)
    const stored: Stored = {
      entries: [...this.#entries.values(), ...added.entries],
      ends: [...raise(new Map(this.#ends), added.ends)],
      round: Math.max(this.#round, added.round),
      topicId: this.#topicId,
    }
    transaction.setRow('intake', '', stored, ROW)
    transaction.whenEnded(isStored => {
      if (!isStored) return
      for (const entry of entries) this.#entries.set(nameOf(entry[0], entry[1]), entry)
      raise(this.#ends, ends)
      this.#round = Math.max(this.#round, round)
    })
  }
}

function raise(ends: Map<number, number>, to: readonly End[]): Map<number, number> {
  for (const [partition, end] of to) if (end > (ends.get(partition) ?? 0)) ends.set(partition, end)
  return ends
}
