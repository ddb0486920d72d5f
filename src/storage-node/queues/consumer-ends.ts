import { type OffsetRange, OffsetRanges } from './offset-ranges.ts'

/** `dead`: it was rejected, or released in its last attempt. */
export type ConsumerEnd = 'accepted' | 'dead'
/** `isWhole`: all others are forgotten. */
export type EndsChange = { readonly isWhole: boolean } & Readonly<Record<ConsumerEnd, readonly OffsetRange[]>>

/**
 * The offsets of a partition that share consumers have finished. A consumer tells the status of a tracked job nothing, and a job that
 * is done leaves no trace. Without this, its end would look like a purge.
 */
export class ConsumerEnds {
  readonly accepted = new OffsetRanges()
  readonly dead = new OffsetRanges()

  get size(): number {
    return this.accepted.size + this.dead.size
  }

  add(end: ConsumerEnd, offset: number): void {
    this[end].add({ first: offset, end: offset + 1 })
  }

  /** Forgets the offsets from this one on. */
  cut(offset: number): void {
    this.accepted.cut(offset)
    this.dead.cut(offset)
  }

  apply({ isWhole, accepted, dead }: EndsChange): void {
    if (isWhole) this.cut(0)
    for (const range of accepted) this.accepted.add(range)
    for (const range of dead) this.dead.add(range)
  }

  asChange(isWhole: boolean): EndsChange {
    return { isWhole, accepted: this.accepted.all, dead: this.dead.all }
  }
}
