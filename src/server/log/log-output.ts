/** More than this is never kept for a reader that is slow, or does not read at all. */
const QUEUED_BYTES_MAX = 1024 * 1024

/**
 * The standard output of a node, for its log. It never holds up the node: lines that the reader has not taken yet wait in
 * memory, up to a bound. The writer asks {@link isFull} first.
 */
export class LogOutput {
  readonly #stream: NodeJS.WriteStream

  constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream
    // A reader that has gone, or a disk that is full, is no reason to end.
    stream.on('error', () => {})
    // Node waits for terminals, which stand still while somebody selects text or has pressed Ctrl-S.
    if (stream.isTTY) (stream as Terminal)._handle?.setBlocking?.(false)
  }

  get isFull(): boolean {
    return this.#stream.writableLength > QUEUED_BYTES_MAX
  }

  write(text: string): void {
    this.#stream.write(text)
  }
}

type Terminal = { readonly _handle?: { setBlocking?(blocking: boolean): void } }
