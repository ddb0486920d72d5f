/** The unfinished jobs of each key, in the order in which they run. Only the first few of a line may be acquired: they are *admitted*. */
export class KeyLines {
  readonly #admittedMax: number
  /** Offsets by the hash of their key. Those before `head` have left. */
  readonly #lines = new Map<number, { offsets: number[]; head: number }>()

  constructor(admittedMax: number) {
    this.#admittedMax = admittedMax
  }

  join(key: number, offset: number): void {
    const line = this.#lines.get(key)
    if (line === undefined) this.#lines.set(key, { offsets: [offset], head: 0 })
    else line.offsets.push(offset)
  }

  /** True if a job that joins now would have to wait. */
  isFull(key: number): boolean {
    const line = this.#lines.get(key)
    return line !== undefined && line.offsets.length - line.head >= this.#admittedMax
  }

  isAdmitted(key: number, offset: number): boolean {
    const line = this.#lines.get(key)
    if (line === undefined) return false
    const end = Math.min(line.offsets.length, line.head + this.#admittedMax)
    for (let at = line.head; at < end; at++) if (line.offsets[at] === offset) return true
    return false
  }

  following(key: number, offset: number): number | undefined {
    const line = this.#lines.get(key)
    const at = line?.offsets.indexOf(offset, line.head) ?? -1
    return at === -1 ? undefined : line!.offsets[at + 1]
  }

  last(key: number): number | undefined {
    return this.#lines.get(key)?.offsets.at(-1)
  }

  /** Returns the offset that is admitted by this; null: none is. */
  leave(key: number, offset: number): number | null {
    const line = this.#lines.get(key)
    const at = line?.offsets.indexOf(offset, line.head) ?? -1
    if (line === undefined || at === -1) return null
    const { offsets, head } = line
    const admitted = at < head + this.#admittedMax ? (offsets[head + this.#admittedMax] ?? null) : null

    offsets.copyWithin(head + 1, head, at)
    line.head += 1
    if (line.head === offsets.length) this.#lines.delete(key)
    else if (2 * line.head > offsets.length)
      this.#lines.set(key, { offsets: offsets.slice(line.head), head: 0 })
    return admitted
  }
}
