import { lowerBound } from '../../shared/base/lower-bound.ts'

type IsRunning = (offset: number) => boolean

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

  /** Puts a redriven job at the place of its offset, but behind the admitted and the running ones. */
  rejoin(key: number, offset: number, isRunning: IsRunning): void {
    const line = this.#lines.get(key)
    if (line === undefined || !this.isFull(key)) return this.join(key, offset)
    const { offsets } = line
    let first = line.head + this.#admittedMax
    while (first < offsets.length && isRunning(offsets[first]!)) first += 1
    offsets.splice(first + lowerBound(offsets.length - first, i => offsets[first + i]! < offset), 0, offset)
  }

  /**
   * Lets an earlier job that was redriven take the turn of an admitted one that does not run. Counts and a new leader go by the offsets
   * too. Returns the offset that is admitted by this; null: none is.
   */
  giveWay(key: number, isRunning: IsRunning): number | null {
    const line = this.#lines.get(key)
    if (line === undefined) return null
    const { offsets, head } = line
    const next = head + this.#admittedMax
    const earlier = offsets[next]
    if (earlier === undefined || isRunning(earlier)) return null

    let latest = next
    for (let at = head; at < next; at++)
      if (offsets[at]! > offsets[latest]! && !isRunning(offsets[at]!)) latest = at
    if (latest === next) return null

    const displaced = offsets[latest]!
    offsets[latest] = earlier
    let at = next
    for (; at + 1 < offsets.length && offsets[at + 1]! < displaced; at++) offsets[at] = offsets[at + 1]!
    offsets[at] = displaced
    return earlier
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
