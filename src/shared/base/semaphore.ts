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
