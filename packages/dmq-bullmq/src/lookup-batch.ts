import { setImmediate as nextTurn } from 'node:timers/promises'

type Lookup<Value> = { readonly name: string } & PromiseWithResolvers<Value>

/** Lets look-ups share their requests. One request is under way, and the look-ups that come meanwhile make up the next. */
export class LookupBatch<Value> {
  readonly #namesMax: number
  readonly #read: (names: string[]) => Promise<readonly Value[]>
  readonly #waiting: Lookup<Value>[] = []
  #isReading = false

  /** `read` resolves with the values of the first names, and of one at least. */
  constructor(namesMax: number, read: (names: string[]) => Promise<readonly Value[]>) {
    this.#namesMax = namesMax
    this.#read = read
  }

  get(name: string): Promise<Value> {
    const lookup = { name, ...Promise.withResolvers<Value>() }
    this.#waiting.push(lookup)
    if (!this.#isReading) void this.#readAll()
    return lookup.promise
  }

  async #readAll(): Promise<void> {
    this.#isReading = true
    for (await nextTurn(); this.#waiting.length > 0; await nextTurn()) {
      const all = this.#waiting.splice(0)
      try {
        for (let next = 0; next < all.length;) {
          const names = all.slice(next, next + this.#namesMax).map(({ name }) => name)
          for (const value of await this.#read(names)) all[next++]!.resolve(value)
        }
      } catch (error) {
        for (const { reject } of all) reject(error)
      }
    }
    this.#isReading = false
  }
}
