import { createHash, type Hash } from 'node:crypto'
import type { AsyncFile } from './async-disk.ts'
import type { Upload } from './bucket.ts'

const CHUNK_BYTES = 128 * 1024

type Extent = { readonly at: number; bytes: number }
type Spooled = { readonly extents: Extent[]; readonly md5: Hash; bytes: number }

/**
 * Objects that grow side by side in one temporary file, until they are uploaded. An object of a bucket cannot be appended
 * to, and a buffer for each of a thousand partitions would not fit into memory.
 */
export class Spool {
  readonly #file: AsyncFile
  readonly #objects = new Map<string, Spooled>()
  #bytes = 0

  constructor(file: AsyncFile) {
    this.#file = file
  }

  get bytes(): number {
    return this.#bytes
  }

  get keys(): string[] {
    return [...this.#objects.keys()]
  }

  /** Undefined: it has no such object. */
  sizeOf(key: string): number | undefined {
    return this.#objects.get(key)?.bytes
  }

  /** Adds bytes to the end of an object. They must not change until this resolves. */
  append(key: string, parts: readonly Buffer[]): Promise<void> {
    const object = this.#objects.get(key) ?? { extents: [], md5: createHash('md5'), bytes: 0 }
    this.#objects.set(key, object)
    const at = this.#bytes
    for (const part of parts) {
      object.md5.update(part)
      this.#bytes += part.length
    }
    object.extents.push({ at, bytes: this.#bytes - at })
    object.bytes += this.#bytes - at
    return this.#file.write(parts, at)
  }

  drop(key: string): void {
    this.#objects.delete(key)
  }

  uploadOf(key: string): Upload {
    const { extents, md5, bytes } = this.#objects.get(key)!
    return { bytes, md5: md5.copy().digest('base64'), chunks: () => this.#chunksOf(extents) }
  }

  async *#chunksOf(extents: readonly Extent[]): AsyncGenerator<Buffer> {
    for (const { at, bytes } of extents)
      for (let done = 0; done < bytes; done += CHUNK_BYTES) {
        const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, bytes - done))
        yield chunk.subarray(0, await this.#file.read(chunk, at + done))
      }
  }

  /** Forgets all objects, and uses the file from its start again. */
  clear(): void {
    this.#objects.clear()
    this.#bytes = 0
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}
