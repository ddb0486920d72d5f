import { RecentMap } from '../../../shared/base/recent-map.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'

/** The bytes that an entry takes in addition to its content. */
const OVERHEAD = 256
/** Larger records are not cached, and are read from the log again. */
const LENGTH_MAX = 16 * 1024
const BLOCK_BYTES = 4 * LENGTH_MAX

/**
 * Caches the statuses and job data that the queue logs of a node have written most recently, because a job
 * usually changes several times within moments.
 */
export class RecentRecords {
  readonly #all: RecentMap<
    number,
    { readonly owner: number; readonly offset: number; readonly value: object }
  >
  #owners = 0
  #block = Buffer.alloc(0)
  #blockEnd = 0

  constructor(bytesMax: number) {
    this.#all = new RecentMap(bytesMax / 2)
  }

  /**
   * Returns a new owner number. A queue log takes one for each leader epoch, because the same offset may hold
   * a different record after a change of leader.
   */
  newOwner(): number {
    return ++this.#owners
  }

  get(owner: number, offset: number): object | undefined {
    const entry = this.#all.get(keyOf(owner, offset))
    return entry?.owner === owner && entry.offset === offset ? entry.value : undefined
  }

  set(owner: number, offset: number, value: object, length: number): void {
    if (length <= LENGTH_MAX)
      this.#all.set(keyOf(owner, offset), { owner, offset, value }, OVERHEAD + 2 * length)
  }

  /** Caches the value and the headers of a job. */
  setData(owner: number, offset: number, data: KeyAndValue): void {
    const length = contentBytes(data)
    if (length > LENGTH_MAX) return
    const headers = data.headers?.map(({ name, value }) => ({ name, value: this.#copy(value) }))
    this.set(owner, offset, { key: null, value: this.#copy(data.value), headers }, length)
  }

  /**
   * Copies bytes into a block that this cache owns. A small Node.js buffer keeps its whole shared 64 KiB
   * block in memory, so on a busy node each job of a slow queue would pin one such block. The cache's own
   * blocks hold only data that it counts, and that it evicts in insertion order.
   */
  #copy(bytes: Buffer | null): Buffer | null {
    if (bytes === null) return null
    if (this.#blockEnd + bytes.length > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(BLOCK_BYTES)
      this.#blockEnd = 0
    }
    const from = this.#blockEnd
    this.#block.set(bytes, from)
    this.#blockEnd += bytes.length
    return this.#block.subarray(from, this.#blockEnd)
  }

  delete(owner: number, offset: number): void {
    this.#all.delete(keyOf(owner, offset))
  }
}

/**
 * Keys can collide, so `get` checks the entry. A key has 30 bits, because V8 looks up larger numbers slowly.
 */
function keyOf(owner: number, offset: number): number {
  return (offset + Math.imul(owner, 0x9e3779b1)) & 0x3fffffff
}
