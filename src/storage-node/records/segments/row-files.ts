import { crc32 } from 'node:zlib'
import { messageOf } from 'dmq-wire/base/errors'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { isShortage } from '../../../shared/io/descriptors.ts'
import { UnavailableRecords } from '../unreadable-records.ts'
import type { OpenFiles } from './open-files.ts'

/** The beginning of a file of rows, as a checkpoint knows it. Bytes behind it mean nothing. */
export type StoredRows = { readonly rows: number; readonly salt: number }
/** `width`: the numbers of a row. */
export type RowFile = { readonly path: string; readonly width: number; readonly stored: StoredRows }
/** Says whether the row that begins at `numbers[at]` is before the place that is looked for. */
export type IsRowBefore = (numbers: Float64Array, at: number) => boolean

export const NO_ROWS: StoredRows = { rows: 0, salt: 0 }

const NUMBER_BYTES = Float64Array.BYTES_PER_ELEMENT
/** A search reads single rows until so many are left, and then those at once. */
const BLOCK_ROWS = 32
/** What an entry of the cache takes beside its numbers, about. */
const ENTRY_BYTES = 400

/**
 * Writes and reads the indexes of a disk: files of numbers, eight bytes each, which only grow. Each row ends with a CRC-32 of its numbers, its place, and a
 * salt of the file that the checkpoint has. So a search reads a few rows, and never believes one that is damaged or left over from another log. Rows that
 * were read lately stay in memory.
 *
 * Reads give null if the file is missing or damaged. They throw {@link UnreadableRecords} if the system is short of something.
 */
export class RowFiles {
  readonly #files: OpenFiles
  readonly #cacheBytesMax: number
  /** In the order in which they were last used. */
  readonly #cache = new Map<string, Float64Array>()
  #cacheBytes = 0
  #lastSalt: number

  /** `salt`: a random number of 32 bits. */
  constructor(files: OpenFiles, cacheBytesMax: number, salt: number) {
    this.#files = files
    this.#cacheBytesMax = cacheBytesMax
    this.#lastSalt = salt
  }

  /** Adds rows to a file. They are durable with the next checkpoint. */
  async append({ path, width, stored }: RowFile, numbers: readonly number[]): Promise<StoredRows> {
    const count = numbers.length / width
    const salt = stored.rows > 0 ? stored.salt : this.#newSalt(numbers)
    const checked = new Float64Array(count * (width + 1))
    for (let row = 0; row < count; row++) {
      checked.set(numbers.slice(row * width, (row + 1) * width), row * (width + 1))
      checked[row * (width + 1) + width] = checksumOf(checked, row, width, salt + stored.rows)
    }
    await this.#files.write(path, Buffer.from(checked.buffer), stored.rows * (width + 1) * NUMBER_BYTES)
    return { rows: stored.rows + count, salt }
  }

  #newSalt(numbers: readonly number[]): number {
    this.#lastSalt = crc32(Float64Array.from(numbers), this.#lastSalt)
    return this.#lastSalt
  }

  /** Counts the rows that are before a place, and gives the last of them, or else the first of all. The file must have a row. */
  async search(
    file: RowFile,
    isBefore: IsRowBefore,
  ): Promise<{ readonly count: number; readonly row: Float64Array } | null> {
    const { width, stored } = file
    let low = 0
    let high = Math.ceil(stored.rows / BLOCK_ROWS)
    while (high - low > 1) {
      const middle = (low + high) >>> 1
      const row = await this.read(file, middle * BLOCK_ROWS, middle * BLOCK_ROWS + 1)
      if (row === null) return null
      if (isBefore(row, 0)) low = middle
      else high = middle
    }
    const first = low * BLOCK_ROWS
    const block = await this.read(file, first, Math.min(first + BLOCK_ROWS, stored.rows))
    if (block === null) return null
    const count = lowerBound(block.length / width, i => isBefore(block, i * width))
    const at = Math.max(0, count - 1) * width
    return { count: first + count, row: block.subarray(at, at + width) }
  }

  /** Returns the numbers of the rows from `from` up to `to`. */
  async read(file: RowFile, from = 0, to = file.stored.rows): Promise<Float64Array | null> {
    if (to <= from) return new Float64Array()
    const key = `${file.stored.salt} ${from} ${to} ${file.path}`
    const numbers = this.#cache.get(key) ?? (await this.#load(file, from, to))
    if (numbers === null) return null
    this.#forget(key)
    this.#cache.set(key, numbers)
    this.#cacheBytes += numbers.byteLength + ENTRY_BYTES
    while (this.#cacheBytes > this.#cacheBytesMax) this.#forget(this.#cache.keys().next().value!)
    return numbers
  }

  async #load({ path, width, stored }: RowFile, from: number, to: number): Promise<Float64Array | null> {
    const checked = new Float64Array((to - from) * (width + 1))
    const bytes = Buffer.from(checked.buffer)
    try {
      const count = await this.#files.use(path, file => file.read(bytes, from * (width + 1) * NUMBER_BYTES))
      if (count !== bytes.length) return null
    } catch (error) {
      if (isShortage(error)) throw new UnavailableRecords(`${path}: ${messageOf(error)}`)
      return null
    }
    const numbers = new Float64Array((to - from) * width)
    for (let row = 0, at = 0; row < to - from; row++, at += width + 1) {
      if (checked[at + width] !== checksumOf(checked, row, width, stored.salt + from)) return null
      numbers.set(checked.subarray(at, at + width), row * width)
    }
    return numbers
  }

  #forget(key: string): void {
    const numbers = this.#cache.get(key)
    if (this.#cache.delete(key)) this.#cacheBytes -= numbers!.byteLength + ENTRY_BYTES
  }
}

/** `seed`: that of the first row of `checked`. */
function checksumOf(checked: Float64Array, row: number, width: number, seed: number): number {
  const at = row * (width + 1)
  return crc32(checked.subarray(at, at + width), (seed + row) >>> 0)
}
