/** Lets a fixed number of callers work at a time. The others wait in the order in which they came. */
export class Semaphore {
  #free: number
  readonly #waiting = new Set<() => void>()

  constructor(permits: number) {
    this.#free = permits
  }

  /** True: {@link run} would begin its work at once. */
  get isFree(): boolean {
    return this.#free > 0
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.isFree) this.#free -= 1
    else await new Promise<void>(resolve => this.#waiting.add(resolve))
    try {
      return await work()
    } finally {
      const [next] = this.#waiting
      if (next === undefined) this.#free += 1
      else {
        this.#waiting.delete(next)
        next()
      }
    }
  }
}

/** A {@link Semaphore} for each key, for as long as somebody uses it. */
export class KeyedSemaphore {
  readonly #permits: number
  readonly #byKey = new Map<string, { readonly semaphore: Semaphore; users: number }>()

  constructor(permits: number) {
    this.#permits = permits
  }

  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const own = this.#byKey.get(key) ?? { semaphore: new Semaphore(this.#permits), users: 0 }
    this.#byKey.set(key, own)
    own.users += 1
    try {
      return await own.semaphore.run(work)
    } finally {
      if (--own.users === 0) this.#byKey.delete(key)
    }
  }
}
