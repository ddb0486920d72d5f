/** A map that forgets its oldest entry when it grows past `sizeMax`. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  /** As in any map, a key that is there keeps its age. */
  override set(key: Key, value: Value): this {
    super.set(key, value)
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!)
    return this
  }

  /** Sets a key, and makes it the last one to be forgotten. */
  setNewest(key: Key, value: Value): void {
    this.delete(key)
    this.set(key, value)
  }
}
