/** Copies move eight bytes at a time, and may run this far past their end. */
const OVERRUN_BYTES = 16
/** From this length on, a call to the runtime is quicker than a loop. */
const LONG_COPY_BYTES = 64

/**
 * The memory in which blocks of LZ4 and Snappy are decompressed: first the block, then its output. It serves one block after
 * the other. The libraries take new memory for each, and collecting that costs more than decompressing 16 KB.
 */
export class BlockMemory {
  static #shared = new BlockMemory(0)
  readonly bytes: Buffer
  readonly view: DataView

  private constructor(length: number) {
    this.bytes = Buffer.alloc(length)
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, length)
  }

  /** Returns memory that begins with the block, and has space for so much output from {@link outputStart} on. */
  static with(block: Buffer, outputBytes: number): BlockMemory {
    const length = outputStart(block) + outputBytes + OVERRUN_BYTES
    if (BlockMemory.#shared.bytes.length < length)
      BlockMemory.#shared = new BlockMemory(2 ** (32 - Math.clz32(length)))
    BlockMemory.#shared.bytes.set(block)
    return BlockMemory.#shared
  }

  /** Copies from the front to the back. Where the two ranges overlap, the bytes between their starts are repeated. */
  copy(from: number, to: number, length: number): void {
    const { bytes, view } = this
    if (length > LONG_COPY_BYTES && from + length <= to) bytes.copyWithin(to, from, from + length)
    else if (to - from < 8) for (let i = 0; i < length; i++) bytes[to + i] = bytes[from + i]!
    else {
      // Compiled code makes no BigInt of these. The first word is copied without a test: most copies need no more.
      view.setBigInt64(to, view.getBigInt64(from, true), true)
      for (let i = 8; i < length; i += 8) view.setBigInt64(to + i, view.getBigInt64(from + i, true), true)
    }
  }
}

export function outputStart(block: Buffer): number {
  return block.length + OVERRUN_BYTES
}
