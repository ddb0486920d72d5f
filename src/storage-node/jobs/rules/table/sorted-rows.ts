import { lowerBound } from '../../../../shared/base/lower-bound.ts'

const CHUNK_ROWS = 256

type Chunk = { readonly rows: Int32Array; length: number }

/** The numbers of rows, in an order. A change takes a search and a move within one chunk, and a page is found by its rank. */
export class SortedRows {
  size = 0
  readonly #isBefore: (a: number, b: number) => boolean
  /** None is empty. */
  readonly #chunks: Chunk[] = []
  /** The memory of the last chunk that was dropped: some lists become empty with each job. */
  #spare: Int32Array | null = null

  /** No two rows may be equal by `isBefore`, and none may change its order while it is here. */
  constructor(isBefore: (a: number, b: number) => boolean) {
    this.#isBefore = isBefore
  }

  add(row: number): void {
    const chunks = this.#chunks
    const last = chunks.at(-1)
    this.size += 1
    // Most rows come last. Their chunks stay full.
    if (last === undefined || this.#isBefore(last.rows[last.length - 1]!, row)) {
      if (last === undefined || last.length === CHUNK_ROWS) {
        chunks.push({ rows: this.#spare ?? new Int32Array(CHUNK_ROWS), length: 0 })
        this.#spare = null
      }
      const chunk = chunks.at(-1)!
      chunk.rows[chunk.length++] = row
      return
    }
    const isEarlier = (other: number): boolean => this.#isBefore(other, row)
    let index = this.#chunkAfter(isEarlier)
    if (chunks[index]!.length === CHUNK_ROWS) {
      this.#split(index)
      index = this.#chunkAfter(isEarlier)
    }
    const chunk = chunks[index]!
    const at = lowerBound(chunk.length, i => isEarlier(chunk.rows[i]!))
    chunk.rows.copyWithin(at + 1, at, chunk.length++)
    chunk.rows[at] = row
  }

  #split(index: number): void {
    const chunk = this.#chunks[index]!
    const rows = new Int32Array(CHUNK_ROWS)
    rows.set(chunk.rows.subarray(CHUNK_ROWS / 2))
    chunk.length = CHUNK_ROWS / 2
    this.#chunks.splice(index + 1, 0, { rows, length: CHUNK_ROWS / 2 })
  }

  /** The row must be here. */
  delete(row: number): void {
    const isEarlier = (other: number): boolean => this.#isBefore(other, row)
    // Most rows leave from the front.
    const isFirst = this.#chunks[0]!.rows[0] === row
    const index = isFirst ? 0 : this.#chunkAfter(isEarlier)
    const chunk = this.#chunks[index]!
    const at = isFirst ? 0 : lowerBound(chunk.length, i => isEarlier(chunk.rows[i]!))
    chunk.rows.copyWithin(at, at + 1, chunk.length--)
    this.size -= 1

    const before = this.#chunks[index - 1]
    if (chunk.length > 0 && (before === undefined || before.length + chunk.length > CHUNK_ROWS / 2)) return
    before?.rows.set(chunk.rows.subarray(0, chunk.length), before.length)
    if (before !== undefined) before.length += chunk.length
    this.#spare = chunk.rows
    this.#chunks.splice(index, 1)
  }

  /** Returns the index of the first chunk that has a row for which this does not hold. */
  #chunkAfter(isEarlier: (row: number) => boolean): number {
    const chunks = this.#chunks
    return lowerBound(chunks.length, i => isEarlier(chunks[i]!.rows[chunks[i]!.length - 1]!))
  }

  /** Counts the rows for which this holds. They must be the first ones. */
  countWhile(isEarlier: (row: number) => boolean): number {
    const index = this.#chunkAfter(isEarlier)
    let count = 0
    for (let i = 0; i < index; i++) count += this.#chunks[i]!.length
    const chunk = this.#chunks[index]
    return chunk === undefined ? count : count + lowerBound(chunk.length, i => isEarlier(chunk.rows[i]!))
  }

  /** Returns the row that comes `skip` places after all for which this holds. Those must be the first ones. */
  after(isEarlier: (row: number) => boolean, skip: number): number | undefined {
    const chunks = this.#chunks
    let index = this.#chunkAfter(isEarlier)
    const first = chunks[index]
    if (first === undefined) return undefined
    let at = lowerBound(first.length, i => isEarlier(first.rows[i]!)) + skip
    for (; index < chunks.length && at >= chunks[index]!.length; index++) at -= chunks[index]!.length
    return chunks[index]?.rows[at]
  }

  /** Calls `visit` for each row, in their order, until it returns false. Nothing may change meanwhile. */
  walk(visit: (row: number) => boolean): void {
    for (const { rows, length } of this.#chunks) for (let i = 0; i < length; i++) if (!visit(rows[i]!)) return
  }

  /** Gives each row another number, which must leave it in its place. */
  renumber(numberOf: (row: number) => number): void {
    for (const { rows, length } of this.#chunks) for (let i = 0; i < length; i++) rows[i] = numberOf(rows[i]!)
  }

  /** Returns the rows from one rank up to another. */
  slice(from: number, end: number): number[] {
    const found: number[] = []
    let first = 0
    for (const { rows, length } of this.#chunks) {
      if (first >= end) break
      for (let i = Math.max(0, from - first); i < length && first + i < end; i++) found.push(rows[i]!)
      first += length
    }
    return found
  }
}
