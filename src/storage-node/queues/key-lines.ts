/** The unfinished jobs of each key, in the order in which they run. Only the first of a line may be acquired. */
export class KeyLines {
  /** Offsets by the hash of their key. Those before `head` have left. */
  readonly #lines = new Map<number, { offsets: number[]; head: number }>()

  join(key: number, offset: number): void {
    const line = this.#lines.get(key)
    if (line === undefined) this.#lines.set(key, { offsets: [offset], head: 0 })
    else line.offsets.push(offset)
  }

  firstOf(key: number): number | undefined {
    const line = this.#lines.get(key)
    return line?.offsets[line.head]
  }

  /** Returns the offset that has become the first by this; null: none has. */
  leave(key: number, offset: number): number | null {
    const line = this.#lines.get(key)
    const at = line?.offsets.indexOf(offset, line.head) ?? -1
    if (line === undefined || at === -1) return null
    if (at > line.head) {
      line.offsets.splice(at, 1)
      return null
    }

    line.head += 1
    if (line.head === line.offsets.length) this.#lines.delete(key)
    else if (2 * line.head > line.offsets.length)
      this.#lines.set(key, { offsets: line.offsets.slice(line.head), head: 0 })
    return line.offsets[line.head] ?? null
  }
}
