const NEWLINE = 0x0a

/** Cuts a stream of bytes into lines at `\n`, and at no other character. The lines come without it. */
export class LineSplitter {
  #pieces: Buffer[] = []
  #heldBytes = 0

  /** Length of the line that has begun and not ended. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Returns the lines that this chunk completes. */
  push(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = []
    let start = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      lines.push(this.#joined(chunk.subarray(start, end)))
      start = end + 1
    }
    if (start < chunk.length) this.#pieces.push(chunk.subarray(start))
    this.#heldBytes += chunk.length - start
    return lines
  }

  /** Returns the last line, if the input does not end with `\n`. */
  end(): Buffer[] {
    return this.#heldBytes === 0 ? [] : [this.#joined(Buffer.alloc(0))]
  }

  #joined(last: Buffer): Buffer {
    if (this.#heldBytes === 0) return last
    const line = Buffer.concat([...this.#pieces, last])
    this.#pieces = []
    this.#heldBytes = 0
    return line
  }
}

/** Returns all lines of some bytes. */
export function linesIn(bytes: Buffer): Buffer[] {
  const splitter = new LineSplitter()
  return [...splitter.push(bytes), ...splitter.end()]
}
