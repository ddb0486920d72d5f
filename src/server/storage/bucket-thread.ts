// The S3 client of tiered storage. Checksums, signing and TLS take seconds of CPU for each GB, which producers must not wait for.

import { free } from '../../shared/base/own-memory.ts'
import { type BodySums, sumsInThisThread } from '../../shared/io/body-sums.ts'
import type { ListRange } from '../../shared/io/bucket.ts'
import { type S3Address, S3Bucket } from '../../shared/io/s3-bucket.ts'
import { answerCalls, handOver } from '../../shared/io/thread.ts'

/** One try of an upload needs the chunk with this index of its body. Null: the upload is done. */
export type Wanted = number | null

type Request = { readonly index: number; readonly chunk: PromiseWithResolvers<Uint8Array | null> }

/** An upload that pulls its body from the other thread, chunk by chunk. */
class Writing {
  readonly #done: Promise<null>
  /** Only the newest counts: a try that has failed may still have asked. */
  #request: Request | null = null
  #asked = Promise.withResolvers<void>()
  #told: Request | null = null
  #tries = 0

  constructor(key: string, bytes: number, md5: string) {
    this.#done = bucket.write(key, { bytes, md5, chunks: () => this.#chunks(++this.#tries) }).then(() => null)
  }

  async *#chunks(attempt: number): AsyncGenerator<Buffer> {
    for (let index = 0; attempt === this.#tries; index++) {
      const request = { index, chunk: Promise.withResolvers<Uint8Array | null>() }
      this.#request = request
      this.#asked.resolve()
      const chunk = await request.chunk.promise
      if (chunk === null) return
      yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    }
  }

  async wanted(): Promise<Wanted> {
    if ((await Promise.race([this.#asked.promise, this.#done])) === null) return null
    this.#asked = Promise.withResolvers()
    this.#told = this.#request
    return this.#told!.index
  }

  feed(chunk: Uint8Array | null): void {
    this.#told!.chunk.resolve(chunk)
  }

  /** Fails the try that is under way. Later ones get an empty body, which no server takes. */
  giveUp(): void {
    this.#tries = Number.NaN
    this.#request?.chunk.reject(new Error('the upload was given up'))
  }
}

let bucket: S3Bucket
const writings = new Map<string, Writing>()
const sums = new Map<number, BodySums>()

answerCalls({
  open(address: S3Address): void {
    bucket = new S3Bucket(address)
  },
  async readPart(key: string, position: number, bytes: number): Promise<Uint8Array | null> {
    const part = await bucket.readPart(key, position, bytes)
    return part && handOver(part)
  },
  list: (folder: string, range?: ListRange) => bucket.list(folder, range),
  remove: (key: string) => bucket.remove(key),

  addToSums(id: number, part: Uint8Array, crc: number): Promise<number> {
    if (!sums.has(id)) sums.set(id, sumsInThisThread())
    return sums
      .get(id)!
      .add([part], crc)
      .finally(() => free(part))
  },
  finishSums: (id: number) => (sums.get(id) ?? sumsInThisThread()).finish(),
  closeSums: (id: number) => void sums.delete(id),

  beginWrite(key: string, bytes: number, md5: string): Promise<Wanted> {
    return writings
      .set(key, new Writing(key, bytes, md5))
      .get(key)!
      .wanted()
  },
  /** Null: the body has ended. */
  feed(key: string, chunk: Uint8Array | null): Promise<Wanted> {
    writings.get(key)!.feed(chunk)
    return writings.get(key)!.wanted()
  },
  endWrite(key: string): void {
    writings.get(key)?.giveUp()
    writings.delete(key)
  },
})
