/** A request that waits for its turn. */
export type Turn = {
  /** True: it need not wait for earlier answers, only for earlier requests to take effect. */
  readonly mayOverlap: boolean
  /** Starts the work. It must call `answered` once, and may call `tookEffect` before that. */
  readonly begin: (progress: Progress) => void
  /** Called in place of `begin` if the request is dropped. */
  readonly drop: () => void
}

export type Progress = { readonly tookEffect: () => void; readonly answered: () => void }

/**
 * Makes the requests of one connection take effect in the order sent, whatever their handlers wait for.
 *
 * A request begins when all earlier ones are answered, as in Kafka. The exception is for writes that wait for
 * their syncs together: such a request begins as soon as all earlier ones have taken effect.
 */
export class RequestOrder {
  readonly #waiting: Turn[] = []
  #unanswered = 0
  /** False from the start of a request until it has taken effect or is answered. */
  #isFree = true
  #isBeginning = false

  add(turn: Turn): void {
    this.#waiting.push(turn)
    this.#beginNext()
  }

  /** Drops the requests that have not begun. */
  dropWaiting(): void {
    for (const { drop } of this.#waiting.splice(0)) drop()
  }

  #beginNext(): void {
    // A handler may answer at once. The loop below then goes on, so that the stack does not grow.
    if (this.#isBeginning) return
    this.#isBeginning = true
    while (this.#isNextDue) this.#begin(this.#waiting.shift()!)
    this.#isBeginning = false
  }

  get #isNextDue(): boolean {
    const [next] = this.#waiting
    return next !== undefined && this.#isFree && (next.mayOverlap || this.#unanswered === 0)
  }

  #begin(turn: Turn): void {
    this.#isFree = false
    this.#unanswered += 1

    let hasEffect = false
    const tookEffect = (): void => {
      if (!hasEffect) this.#isFree = true
      hasEffect = true
      this.#beginNext()
    }
    const answered = (): void => {
      this.#unanswered -= 1
      tookEffect()
    }
    turn.begin({ tookEffect, answered })
  }
}
