/** Heap of items in the order of `before`. Only the first item is read, and only that one changes its place. */
export class Heap<T = number> {
  readonly #items: T[]
  readonly #before: (a: T, b: T) => boolean

  constructor(items: Iterable<T>, before: (a: T, b: T) => boolean) {
    this.#items = [...items]
    this.#before = before
    for (let at = this.#items.length >>> 1; at >= 0; at--) this.#sink(at)
  }

  get size(): number {
    return this.#items.length
  }

  get first(): T {
    return this.#items[0]!
  }

  add(item: T): void {
    const items = this.#items
    let at = items.length
    for (; at > 0 && this.#before(item, items[(at - 1) >>> 1]!); at = (at - 1) >>> 1)
      items[at] = items[(at - 1) >>> 1]!
    items[at] = item
  }

  /** Must be called when the first item has become later. */
  firstChanged(): void {
    this.#sink(0)
  }

  removeFirst(): void {
    const last = this.#items.pop()!
    if (this.#items.length === 0) return
    this.#items[0] = last
    this.#sink(0)
  }

  #sink(start: number): void {
    const items = this.#items
    for (let at = start; ;) {
      let child = 2 * at + 1
      if (child >= items.length) return
      if (child + 1 < items.length && this.#before(items[child + 1]!, items[child]!)) child += 1
      if (!this.#before(items[child]!, items[at]!)) return
      const moved = items[at]!
      items[at] = items[child]!
      items[child] = moved
      at = child
    }
  }
}

/** Returns the first `limit` of the items that count, in the order of `before`, and the number of all those. It takes one pass. */
export function firstOf<T>(
  items: Iterable<T>,
  limit: number,
  before: (a: T, b: T) => boolean,
  counts: (item: T) => boolean = () => true,
): { first: T[]; total: number } {
  const lastFirst = new Heap<T>([], (a, b) => before(b, a))
  let total = 0
  for (const item of items) {
    if (!counts(item)) continue
    total += 1
    if (total > limit && !before(item, lastFirst.first)) continue
    lastFirst.add(item)
    if (total > limit) lastFirst.removeFirst()
  }
  const first: T[] = []
  for (; lastFirst.size > 0; lastFirst.removeFirst()) first.push(lastFirst.first)
  return { first: first.reverse(), total }
}
