import { lowerBound } from '../../shared/base/lower-bound.ts'

const CHUNK_LENGTH_MAX = 512

/** A set of offsets in ascending order. A change takes a search, and a move within one chunk. */
export class SortedOffsets {
  size = 0
  /** None is empty. */
  readonly #chunks: number[][] = []

  get first(): number | undefined {
    return this.#chunks[0]?.[0]
  }

  has(offset: number): boolean {
    const chunk = this.#chunks[this.#chunkOf(offset)]
    return chunk?.[placeIn(chunk, offset)] === offset
  }

  /** The offset must not be here. */
  add(offset: number): void {
    const chunks = this.#chunks
    const index = Math.min(this.#chunkOf(offset), chunks.length - 1)
    const chunk = chunks[index]
    this.size += 1
    if (chunk === undefined) return void chunks.push([offset])
    chunk.splice(placeIn(chunk, offset), 0, offset)
    if (chunk.length <= CHUNK_LENGTH_MAX) return
    const half = CHUNK_LENGTH_MAX / 2
    chunks.splice(index, 1, chunk.slice(0, half), chunk.slice(half))
  }

  /** Returns false if it was not here. */
  delete(offset: number): boolean {
    const index = this.#chunkOf(offset)
    const chunk = this.#chunks[index]
    if (chunk === undefined) return false
    const at = placeIn(chunk, offset)
    if (chunk[at] !== offset) return false
    if (chunk.length === 1) this.#chunks.splice(index, 1)
    else chunk.splice(at, 1)
    this.size -= 1
    return true
  }

  /** Yields the offsets from this one on. The set must not change meanwhile. */
  *from(offset: number): Generator<number> {
    for (let index = this.#chunkOf(offset); index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index]!
      for (let at = placeIn(chunk, offset); at < chunk.length; at++) yield chunk[at]!
    }
  }

  /** Returns the index of the first chunk that reaches this offset. */
  #chunkOf(offset: number): number {
    return lowerBound(this.#chunks.length, i => this.#chunks[i]!.at(-1)! < offset)
  }
}

/** Returns the index that an offset has in an ascending list, or would get. */
export function placeIn(offsets: readonly number[], offset: number): number {
  return lowerBound(offsets.length, i => offsets[i]! < offset)
}
