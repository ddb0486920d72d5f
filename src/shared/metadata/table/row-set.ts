/** Set of rows of the partition table, with a byte for each possible row: very many are added and looked for at once. */
export class RowSet implements Iterable<number> {
  #bytes = new Uint8Array(0)

  constructor(rows: Iterable<number> = []) {
    if (rows instanceof RowSet) this.#bytes = rows.#bytes.slice()
    else for (const row of rows) this.add(row)
  }

  has(row: number): boolean {
    return this.#bytes[row] === 1
  }

  add(row: number): void {
    if (row >= this.#bytes.length) {
      const larger = new Uint8Array(2 * (row + 1))
      larger.set(this.#bytes)
      this.#bytes = larger
    }
    this.#bytes[row] = 1
  }

  /** Yields the rows, ascending. */
  *[Symbol.iterator](): Iterator<number> {
    for (let row = this.#bytes.indexOf(1); row >= 0; row = this.#bytes.indexOf(1, row + 1)) yield row
  }
}
