import { pool } from '../base/memory-pool.ts'
import type { InPlaceReader } from './in-place-reads.ts'

export type PooledFramesParts = {
  /** Reads the four bytes before a frame. */
  readonly lengthOf: (head: Buffer) => number
  /** False: a frame of this length ends the stream. */
  readonly isTaken: (length: number) => boolean
  readonly arrived: (frame: Buffer) => void
}

/** Reads frames into memory of the pool. It takes that when the length is announced, so the other side must be trusted. */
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
    for (let at = 0; at < chunk.length || this.#target.length === 0;) {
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
    const { lengthOf, isTaken, arrived } = this.#parts
    if (whole !== this.#length) arrived(whole)
    else if (isTaken(lengthOf(whole))) this.#target = pool.take(lengthOf(whole))
    else return false
    return true
  }
}
