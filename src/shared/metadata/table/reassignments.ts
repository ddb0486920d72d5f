import { canonical } from '../canonical.ts'
import type { Reassignment } from '../replication.ts'
import { type RowHash, RowHasher } from '../state-hash.ts'

type Entry = readonly [number, Reassignment]

/** Moves of partitions, by row: those that have begun, few at any time, and those that wait, in the order in which they were asked for. */
export class Reassignments implements Iterable<Entry> {
  readonly #begun = new Map<number, Reassignment>()
  readonly #waiting = new Map<number, Reassignment>()
  readonly #hashes = new Map<number, RowHash>()

  constructor(entries: Iterable<Entry> = []) {
    for (const [row, move] of entries) this.set(row, move)
  }

  get count(): number {
    return this.#begun.size + this.#waiting.size
  }

  get begun(): ReadonlyMap<number, Reassignment> {
    return this.#begun
  }

  get waiting(): ReadonlyMap<number, Reassignment> {
    return this.#waiting
  }

  of(row: number): Reassignment | null {
    return this.#begun.get(row) ?? this.#waiting.get(row) ?? null
  }

  /** Returns the hash of a row's move. Null: the row has none. Hashes are kept, because the loss of a broker needs very many at once. */
  hashOf(row: number): RowHash | null {
    const move = this.count === 0 ? null : this.of(row)
    if (move === null) return null
    const hash = this.#hashes.get(row) ?? new RowHasher().text(canonical(move)).finish()
    this.#hashes.set(row, hash)
    return hash
  }

  set(row: number, move: Reassignment | null): void {
    if (move === null || move !== this.of(row)) this.#hashes.delete(row)
    if (move?.waiting !== true) this.#waiting.delete(row)
    if (move === null || move.waiting) this.#begun.delete(row)
    if (move !== null) (move.waiting ? this.#waiting : this.#begun).set(row, move)
  }

  *[Symbol.iterator](): Iterator<Entry> {
    yield* this.#begun
    yield* this.#waiting
  }
}
