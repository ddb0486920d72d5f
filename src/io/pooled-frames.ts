import { pool } from '../base/memory-pool.ts'
import type { InPlaceReader } from './in-place-reads.ts'

export type PooledFramesParts = {
  /** False: a frame of this length ends the stream. */
  readonly isTaken: (length: number) => boolean
  readonly arrived: (frame: Buffer) => void
}

/** Reads the frames of a {@link FrameSocket} into memory of the pool. It takes that when the length is announced, so the other side must be trusted. */
export class PooledFrames implements InPlaceReader {
  readonly #parts: PooledFramesParts
  readonly #length = Buffer.alloc(4)
  /** The length or the frame that is being read. */
  #target: Buffer = this.#length
  #read = 0

  constructor(parts: PooledFramesParts) {
    this.#parts = parts
  }

  target(): Buffer {
    return this.#target.subarray(this.#read)
  }

  took(chunk: Buffer, isInPlace: boolean): void {
    for (let at = 0; at < chunk.length || this.#target.length === 0; ) {
      const count = isInPlace ? chunk.length : chunk.copy(this.#target, this.#read, at)
      at += count
      this.#read += count
      if (this.#read === this.#target.length && !this.#next()) return
    }
  }

  #next(): boolean {
    const whole = this.#target
    this.#read = 0
    this.#target = this.#length
    if (whole !== this.#length) this.#parts.arrived(whole)
    else if (this.#parts.isTaken(whole.readUInt32LE())) this.#target = pool.take(whole.readUInt32LE())
    else return false
    return true
  }
}
