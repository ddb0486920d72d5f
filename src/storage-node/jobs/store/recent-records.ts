import { RecentMap } from '../../../shared/base/recent-map.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'

/** What an entry takes beside its text. */
const OVERHEAD = 256
/** Larger ones are read again. */
const LENGTH_MAX = 16 * 1024
const BLOCK_BYTES = 4 * LENGTH_MAX

/** The statuses and data that the schedules of a node have written last. A job is changed several times within moments. */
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

  /** Each leader epoch of a schedule takes one, since its offsets may mean other records than before. */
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

  /** For the value and the headers of a job. */
  setData(owner: number, offset: number, data: KeyAndValue): void {
    const length = contentBytes(data)
    if (length > LENGTH_MAX) return
    const headers = data.headers?.map(({ name, value }) => ({ name, value: this.#copy(value) }))
    this.set(owner, offset, { key: null, value: this.#copy(data.value), headers }, length)
  }

  /**
   * Any small buffer of Node keeps a shared block of 64 KiB in memory, so a trickle of jobs on a busy node would keep one each. These blocks
   * hold only data that is counted here, and that is forgotten in the order in which it came.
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

/** Two entries may share a key. It has 30 bits, since V8 is slow to look up larger numbers. */
function keyOf(owner: number, offset: number): number {
  return (offset + Math.imul(owner, 0x9e3779b1)) & 0x3fffffff
}
