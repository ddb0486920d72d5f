import type { Index, Milliseconds, Term } from './entry.ts'

/**
 * Measures how long a follower has lacked something that its leader had committed. A count of entries does not tell whether
 * it keeps up: a thousand are a moment under load, and one is an hour on a broken link.
 *
 * Only appends tell how far the leader is. Its other messages name only entries that the follower is known to have. They
 * count once an append of the term has come; every follower gets one when a term or a connection begins.
 *
 * The time is measured for one index at a time: the newest that was known when the index before it was reached.
 */
export class FollowerLag {
  #term: Term = 0
  /** The highest commit index that the leader told. */
  #commit: Index = 0
  #goal: Index = 0
  #goalSince: Milliseconds = 0
  #caughtUp = false

  heard(term: Term, commit: Index, applied: Index, now: Milliseconds): void {
    if (term !== this.#term) this.#begin(term)
    else if (this.#reached(applied)) this.#caughtUp = true
    this.#commit = Math.max(this.#commit, commit)
    if (applied < this.#goal || applied >= this.#commit) return
    this.#goal = this.#commit
    this.#goalSince = now
  }

  hinted(term: Term, commit: Index, applied: Index, now: Milliseconds): void {
    if (this.#knows(term)) this.heard(term, commit, applied, now)
  }

  /** Null: the leader of the term has not told yet how far it is. */
  behind(term: Term, applied: Index, now: Milliseconds): Behind | null {
    if (!this.#knows(term)) return null
    return {
      entries: Math.max(0, this.#commit - applied),
      ms: applied >= this.#goal ? 0 : now - this.#goalSince,
      caughtUp: this.#caughtUp || this.#reached(applied),
    }
  }

  #begin(term: Term): void {
    this.#term = term
    this.#commit = 0
    this.#goal = 0
    this.#caughtUp = false
  }

  #knows(term: Term): boolean {
    return term === this.#term
  }

  #reached(applied: Index): boolean {
    return applied >= (this.#goal || this.#commit)
  }
}

export type Behind = {
  readonly entries: number
  readonly ms: Milliseconds
  /** The follower has, once in this term, had everything that was committed when it last looked. */
  readonly caughtUp: boolean
}
