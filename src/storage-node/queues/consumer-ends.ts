import { type OffsetRange, OffsetRanges } from './offset-ranges.ts'

/** `dead`: it was rejected, or released in its last attempt. */
export type ConsumerEnd = 'accepted' | 'dead'
/** `isWhole`: all others are forgotten. */
export type EndsChange = Readonly<Record<ConsumerEnd, readonly OffsetRange[]>> & {
  readonly isWhole: boolean
  readonly takenIn?: { readonly schedule: string; readonly ranges: readonly OffsetRange[] } | null | undefined
}

/**
 * The offsets of a partition that share consumers have finished. A consumer tells the status of a tracked job nothing, and a job that
 * is done leaves no trace. Without this, its end would look like a purge.
 */
export class ConsumerEnds {
  readonly accepted = new OffsetRanges()
  readonly dead = new OffsetRanges()
  /** What the intake of a direct queue has accepted, and the topic id of the schedule that has their jobs. */
  readonly #takenIn = new OffsetRanges()
  #schedule = ''

  get size(): number {
    return this.accepted.size + this.dead.size + this.#takenIn.size
  }

  /** The jobs of an earlier schedule were deleted with it, and are forgotten. */
  addTakenIn(schedule: string, range: OffsetRange): void {
    if (schedule !== this.#schedule) this.#takenIn.cut(0)
    this.#schedule = schedule
    this.#takenIn.add(range)
  }

  takenInBy(schedule: string): OffsetRange[] {
    return schedule === this.#schedule ? this.#takenIn.all : []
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
    for (const range of takenIn?.ranges ?? []) this.addTakenIn(takenIn!.schedule, range)
  }

  asChange(isWhole: boolean): EndsChange {
    const takenIn = this.#takenIn.size > 0 ? { schedule: this.#schedule, ranges: this.#takenIn.all } : null
    return { isWhole, accepted: this.accepted.all, dead: this.dead.all, takenIn }
  }
}
