import { crc32 } from 'node:zlib'
import { messageOf } from '../../base/errors.ts'
import { isShortage } from '../../io/descriptors.ts'
import type { OpenFiles } from './open-files.ts'
import { DamagedRecords } from './segment-file.ts'

/** The beginning of a file of rows, as a checkpoint knows it. Bytes behind it mean nothing. */
export type StoredRows = { readonly bytes: number; readonly checksum: number }

export const NO_ROWS: StoredRows = { bytes: 0, checksum: 0 }

/**
 * Writes and reads the indexes of a disk: files of numbers, eight bytes each, which only grow. The checkpoint has the
 * length and the CRC-32 of each. So a file that is damaged, cut short or left over from another log is never believed.
 * Those that were read lately stay in memory.
 */
export class RowFiles {
  readonly #files: OpenFiles
  readonly #cacheBytesMax: number
  /** In the order in which they were last used. */
  readonly #cache = new Map<StoredRows, Promise<Float64Array | null>>()
  #cacheBytes = 0

  constructor(files: OpenFiles, cacheBytesMax: number) {
    this.#files = files
    this.#cacheBytesMax = cacheBytesMax
  }

  /** Adds numbers to a file. They are durable with the next checkpoint. */
  async append(path: string, stored: StoredRows, numbers: ArrayLike<number>): Promise<StoredRows> {
    const bytes = Buffer.from(Float64Array.from(numbers).buffer)
    await this.#files.write(path, bytes, stored.bytes)
    this.#forget(stored)
    return { bytes: stored.bytes + bytes.length, checksum: crc32(bytes, stored.checksum) }
  }

  /** Null: the file is missing or damaged. Throws {@link DamagedRecords} if the system is short of something. */
  read(path: string, stored: StoredRows): Promise<Float64Array | null> {
    const reading = this.#cache.get(stored) ?? this.#load(path, stored)
    this.#forget(stored)
    this.#cache.set(stored, reading)
    this.#cacheBytes += stored.bytes
    for (const oldest of this.#cache.keys()) {
      if (this.#cacheBytes <= this.#cacheBytesMax) break
      this.#forget(oldest)
    }
    return reading
  }

  async #load(path: string, stored: StoredRows): Promise<Float64Array | null> {
    const numbers = new Float64Array(stored.bytes / Float64Array.BYTES_PER_ELEMENT)
    const bytes = Buffer.from(numbers.buffer)
    try {
      const count = await this.#files.use(path, file => file.read(bytes, 0))
      if (count === bytes.length && crc32(bytes) === stored.checksum) return numbers
    } catch (error) {
      this.#forget(stored)
      if (isShortage(error)) throw new DamagedRecords(`${path}: ${messageOf(error)}`, true)
    }
    this.#forget(stored)
    return null
  }

  #forget(stored: StoredRows): void {
    if (this.#cache.delete(stored)) this.#cacheBytes -= stored.bytes
  }
}
