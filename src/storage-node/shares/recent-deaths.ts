export const DEATHS_MAX = 1_000
/** The memory of one. */
export const DEATH_BYTES = 40

/** `lock`: of the last attempt of the job. */
export type Death = { readonly offset: number; readonly lock: number }
export type DeathsChange = { readonly forgottenLock: number; readonly added: readonly Death[] }

/**
 * The last jobs of a partition that have died. A job that is done leaves no trace, and neither does one whose dead letter is written.
 * The migration of an older queue tells the two apart by this.
 */
export class RecentDeaths {
  /** Locks by offsets, the oldest death first. */
  readonly #locks = new Map<number, number>()
  /** The highest lock among the deaths that are forgotten. */
  #forgottenLock = 0

  get size(): number {
    return this.#locks.size
  }

  has(offset: number): boolean {
    return this.#locks.has(offset)
  }

  add({ offset, lock }: Death): void {
    this.#locks.delete(offset)
    this.#locks.set(offset, lock)
    if (this.#locks.size <= DEATHS_MAX) return
    const [oldest, forgotten] = this.#locks.entries().next().value!
    this.#locks.delete(oldest)
    this.#forgottenLock = Math.max(this.#forgottenLock, forgotten)
  }

  apply({ forgottenLock, added }: DeathsChange): void {
    for (const death of added) this.add(death)
    this.#forgottenLock = Math.max(this.#forgottenLock, forgottenLock)
  }

  /** Returns the change that adds these, which this has added already. Left out: all. */
  changeOf(
    added: readonly Death[] = Array.from(this.#locks, ([offset, lock]) => ({ offset, lock })),
  ): DeathsChange {
    return { forgottenLock: this.#forgottenLock, added: added.slice(-DEATHS_MAX) }
  }
}
