import { lowerBound } from '../../shared/base/lower-bound.ts'

/** The start of a leader epoch: the offset of its first record. A leader that took no record has one too. */
export type EpochStart = { readonly epoch: number; readonly start: number }

/** The end of an epoch: the offset after its last record. */
export type EpochEnd = { readonly epoch: number; readonly end: number }

/** So many epochs stay known whose records are all deleted. A follower whose last record is in an older one begins again. */
const DELETED_KEPT = 16

/** The leader epochs of the records in a log. */
export class LeaderEpochs {
  #starts: EpochStart[]

  constructor(known: readonly EpochStart[]) {
    this.#starts = [...known]
  }

  get all(): readonly EpochStart[] {
    return this.#starts
  }

  get newest(): number {
    return this.#starts.at(-1)?.epoch ?? -1
  }

  /** Begins an epoch. Returns false if it, or a newer one, has begun already. */
  begin(next: EpochStart): boolean {
    if (next.epoch <= this.newest) return false
    this.#starts.push(next)
    return true
  }

  /** Returns the newest epoch that is not newer than `epoch`; null: there is none. `logEnd`: the end of the log, where the newest epoch ends. */
  endOf(epoch: number, logEnd: number): EpochEnd | null {
    const at = lowerBound(this.#starts.length, i => this.#starts[i]!.epoch <= epoch) - 1
    const found = this.#starts[at]
    return found === undefined ? null : { epoch: found.epoch, end: this.#starts[at + 1]?.start ?? logEnd }
  }

  /** The epoch of the record with this offset. */
  at(offset: number): number | null {
    const at = lowerBound(this.#starts.length, i => this.#starts[i]!.start <= offset) - 1
    return this.#starts[at]?.epoch ?? null
  }

  /** Removes the epochs that start at this offset or after it: they have no records. */
  truncate(end: number): void {
    this.#starts = this.#starts.filter(({ start }) => start < end)
  }

  /** Notes that the records before this offset are deleted. */
  startAt(offset: number): void {
    const begun = lowerBound(this.#starts.length, i => this.#starts[i]!.start < offset)
    this.#starts = this.#starts.slice(Math.max(0, begun - 1 - DELETED_KEPT))
  }

  /** Removes the epochs that start after this offset. One that starts exactly there stays. */
  truncateBehind(end: number): void {
    this.#starts = this.#starts.filter(({ start }) => start <= end)
  }
}
