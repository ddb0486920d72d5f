import type { BodySums } from '../../shared/io/body-sums.ts'
import {
  BucketError,
  type Listed,
  type ListRange,
  type ObjectStore,
  type Upload,
} from '../../shared/io/bucket.ts'
import type { S3Address } from '../../shared/io/s3-bucket.ts'
import { handOver, Thread } from '../../shared/io/thread.ts'
import type { Wanted } from './bucket-thread.ts'

const HEAP_MIB = 64

/** A bucket of S3 whose client runs in a thread. That starts with the first request, so a node without tiered topics never loads it. */
export class ThreadedBucket implements ObjectStore {
  readonly #address: S3Address
  readonly #thread = new Thread('./bucket-thread', import.meta.url, HEAP_MIB)
  #opened: Promise<unknown> = Promise.resolve()
  #lastSums = 0

  constructor(address: S3Address) {
    this.#address = address
  }

  locate(key: string): string {
    return `s3://${this.#address.bucket}/${this.#address.prefix}${key}`.replace(/\/$/, '')
  }

  async readPart(key: string, position: number, bytes: number): Promise<Buffer | null> {
    const part = await this.#call<Uint8Array | null>('readPart', key, position, bytes)
    return part && Buffer.from(part.buffer, part.byteOffset, part.length)
  }

  async write(key: string, body: Upload): Promise<void> {
    try {
      let chunks = body.chunks()[Symbol.asyncIterator]()
      for (let wanted = await this.#call<Wanted>('beginWrite', key, body.bytes, body.md5); wanted !== null;) {
        if (wanted === 0) chunks = body.chunks()[Symbol.asyncIterator]()
        const { done, value } = await chunks.next()
        wanted = (await this.#thread.call('feed', key, done ? null : handOver(value))) as Wanted
      }
    } finally {
      this.#thread.call('endWrite', key).catch(() => {})
    }
  }

  /** If the thread ends meanwhile, the MD5 is wrong. The server then refuses the body, and the upload begins again. */
  beginSums(): BodySums {
    const id = ++this.#lastSums
    return {
      add: (pieces, crc) => this.#call('addToSums', id, handOver(Buffer.concat(pieces)), crc),
      finish: () => this.#call('finishSums', id),
      close: () => void this.#thread.call('closeSums', id).catch(() => {}),
    }
  }

  list(folder: string, range?: ListRange): Promise<Listed[]> {
    return this.#call('list', folder, range)
  }

  remove(key: string): Promise<void> {
    return this.#call('remove', key)
  }

  close(): void {
    this.#thread.end()
  }

  async #call<T>(name: string, ...args: readonly unknown[]): Promise<T> {
    if (!this.#thread.isRunning) {
      this.#thread.begin()
      // Settings that are wrong now are read again for the next request.
      this.#opened = this.#thread.call('open', this.#address).catch(error => {
        this.#thread.end()
        throw error
      })
    }
    await this.#opened
    return this.#thread.call(name, ...args).catch(asBucketError) as Promise<T>
  }
}

function asBucketError({ message, code }: NodeJS.ErrnoException): never {
  throw new BucketError(message, code === 'refused' || code === 'archived' ? code : 'passing')
}
