/** Runs the work of each key one after the other, in the order of the calls. */
export class Turns {
  readonly #last = new Map<string, Promise<unknown>>()

  take<T>(key: string, work: () => Promise<T>): Promise<T> {
    const mine = (this.#last.get(key) ?? Promise.resolve()).then(work, work)
    const forget = (): void => {
      if (this.#last.get(key) === mine) this.#last.delete(key)
    }
    this.#last.set(key, mine)
    mine.then(forget, forget)
    return mine
  }
}
