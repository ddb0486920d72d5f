import { type OffsetRange, OffsetRanges } from './offset-ranges.ts'

/** `dead`: it was rejected, or released in its last attempt. */
export type ConsumerEnd = 'accepted' | 'dead'
/** The topic id of a schedule, and the round in which the intake of releases 0.7 and 0.8 has stored the job of a record. */
type TakenInBy = { readonly schedule: string; readonly round: number }
/** `isWhole`: all others are forgotten. */
export type EndsChange = Readonly<Record<ConsumerEnd, readonly OffsetRange[]>> & {
  readonly isWhole: boolean
  readonly takenIn?: (TakenInBy & { readonly ranges: readonly OffsetRange[] }) | null | undefined
}

/**
 * The offsets of a partition that share consumers have finished. A consumer tells the status of a job nothing, and a job that
 * is done leaves no trace. Without this, its end would look like a purge.
 */
export class ConsumerEnds {
  readonly accepted = new OffsetRanges()
  readonly dead = new OffsetRanges()
  /** What the intake of a queue has accepted, and its last round. */
  readonly #takenIn = new OffsetRanges()
  #by: TakenInBy = { schedule: '', round: 0 }

  get size(): number {
    return this.accepted.size + this.dead.size + this.#takenIn.size
  }

  /** The jobs of an earlier schedule were deleted with it, and are forgotten. */
  #addTakenIn({ schedule, round }: TakenInBy, range: OffsetRange): void {
    const isNew = schedule !== this.#by.schedule
    if (isNew) this.#takenIn.cut(0)
    if (isNew || round > this.#by.round) this.#by = { schedule, round }
    this.#takenIn.add(range)
  }

  takenInBy(schedule: string): { readonly ranges: OffsetRange[]; readonly round: number } {
    return schedule === this.#by.schedule
      ? { ranges: this.#takenIn.all, round: this.#by.round }
      : { ranges: [], round: 0 }
  }

  add(end: ConsumerEnd, offset: number): void {
    this[end].add({ first: offset, end: offset + 1 })
  }

  /** Forgets the offsets from this one on. */
  cut(offset: number): void {
    this.accepted.cut(offset)
    this.dead.cut(offset)
    this.#takenIn.cut(offset)
  }

  apply({ isWhole, accepted, dead, takenIn }: EndsChange): void {
    if (isWhole) this.cut(0)
    for (const range of accepted) this.accepted.add(range)
    for (const range of dead) this.dead.add(range)
    for (const range of takenIn?.ranges ?? []) this.#addTakenIn(takenIn!, range)
  }

  asChange(isWhole: boolean): EndsChange {
    const takenIn = this.#takenIn.size > 0 ? { ...this.#by, ranges: this.#takenIn.all } : null
    return { isWhole, accepted: this.accepted.all, dead: this.dead.all, takenIn }
  }
}
