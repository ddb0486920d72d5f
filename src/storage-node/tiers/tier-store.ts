import { crc32 } from 'node:zlib'
import { messageOf } from 'dmq-wire/base/errors'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { type BodySums, sumsInThisThread } from '../../shared/io/body-sums.ts'
import {
  BucketError,
  type Listed,
  type ListRange,
  type ObjectStore,
  type Upload,
} from '../../shared/io/bucket.ts'
import { type Clock, within } from '../../shared/io/clock.ts'
import { contentMd5 } from '../../shared/io/fingerprint.ts'
import type { SegmentRef } from '../../shared/metadata/tier.ts'
import { DamagedRecords, UnavailableRecords } from '../records/unreadable-records.ts'
import {
  decodeFooter,
  FOOTER_FORMAT,
  type Footer,
  footerBytesBy,
  type Part,
  TRAILER_BYTES,
} from './footer.ts'
import {
  type ListedReplacement,
  type ListedSegment,
  nameIn,
  numberText,
  parseReplacementName,
  REPLACEMENTS,
  replacementsFrom,
} from './keys.ts'
import type { TierLimits } from './limits.ts'

/** The share of the cache that footers get. Parsed, they take about twice their bytes. */
export const FOOTERS_SHARE = 1 / 4
const FOOTERS_AT_ONCE = 16
const LATE = Symbol('late')

export const NO_BUCKET = 'it has no bucket for tiered storage: start it with --tier-bucket s3://BUCKET/PREFIX'

/** The bucket cannot be asked now. That says nothing about its objects. */
export class BucketUnavailable extends UnavailableRecords {}

/** The bucket has answered, and refuses this request. It may take one for another object. */
export class BucketRefusal extends BucketUnavailable {}

/** The bucket has answered, and an object is missing or is not what was written. */
export class DamagedObject extends DamagedRecords {}

export type TierStoreParts = {
  /** Null: this node has none. */
  readonly bucket: ObjectStore | null
  readonly clock: Clock
  readonly limits: TierLimits
  /** Returns why this may not be the bucket of the cluster; null: nothing says so. An object that is absent there is not lost. */
  readonly whyWrongBucket?: () => Promise<string | null>
}

/** The bucket as remote segments. Each request is made once, with a deadline. Methods throw {@link BucketUnavailable} and {@link DamagedObject}. */
export class TierStore {
  readonly measures = { requests: 0, failures: 0, readBytes: 0, writtenBytes: 0 }
  readonly #parts: TierStoreParts
  /** The one that was used longest ago comes first. */
  readonly #footers = new Map<string, { readonly footer: Promise<Footer>; readonly bytes: number }>()
  readonly #footerLoads = new Semaphore(FOOTERS_AT_ONCE)
  #footerBytes = 0

  constructor(parts: TierStoreParts) {
    this.#parts = parts
  }

  /** Null: this node has no bucket. */
  get location(): string | null {
    return this.#parts.bucket?.locate('') ?? null
  }

  footer(ref: SegmentRef): Promise<Footer> {
    const { key } = ref
    const known = this.#footers.get(key)
    const entry = known ?? {
      footer: this.#footerLoads.run(() => this.readFooter(ref)),
      bytes: 2 * ref.footerBytes,
    }
    this.#footers.delete(key)
    this.#footers.set(key, entry)
    if (known !== undefined) return known.footer

    this.#footerBytes += entry.bytes
    entry.footer.catch(() => this.#footers.get(key) === entry && this.#forget(key))
    for (const oldest of this.#footers.keys()) {
      if (this.#footerBytes <= FOOTERS_SHARE * this.#parts.limits.cacheBytes || oldest === key) break
      this.#forget(oldest)
    }
    return entry.footer
  }

  #forget(key: string): void {
    this.#footerBytes -= this.#footers.get(key)!.bytes
    this.#footers.delete(key)
  }

  /** Reads past the cache, and so proves that the object is there. */
  async readFooter({ key, footerAt, footerBytes }: SegmentRef): Promise<Footer> {
    const footer = decodeFooter(await this.#read(key, footerAt, footerBytes))
    if (footer === null || footer.key !== key) throw this.#damaged(key, 'has a damaged footer')
    if (footer.format !== FOOTER_FORMAT)
      throw new BucketUnavailable(`${key} has format ${footer.format}, which needs a newer release of DMQ`)
    return footer
  }

  /** Finds the footer of an object that no list names. */
  async refOf({ key, number, bytes }: Pick<ListedSegment, 'key' | 'number' | 'bytes'>): Promise<SegmentRef> {
    const footerBytes = footerBytesBy(
      await this.#read(key, Math.max(0, bytes - TRAILER_BYTES), TRAILER_BYTES),
    )
    if (footerBytes === null || footerBytes > bytes) throw this.#damaged(key, 'has a damaged footer')
    return { key, number, footerAt: bytes - footerBytes, footerBytes }
  }

  async part(key: string, { position, bytes, crc }: Part): Promise<Buffer> {
    const content = bytes === 0 ? Buffer.alloc(0) : await this.#read(key, position, bytes)
    if (crc32(content) !== crc)
      throw this.#damaged(key, `is damaged in the ${bytes} bytes from ${position} on`)
    return content
  }

  async #read(key: string, position: number, bytes: number): Promise<Buffer> {
    const content = await this.#ask('read', key, bucket => bucket.readPart(key, position, bytes))
    if (content === null) {
      const wrong = (await this.#parts.whyWrongBucket?.()) ?? null
      throw wrong === null
        ? this.#damaged(key, 'is missing. Does a lifecycle rule expire it?')
        : new BucketUnavailable(wrong)
    }
    this.measures.readBytes += content.length
    return content
  }

  beginSums(): BodySums {
    const sums = this.#parts.bucket?.beginSums?.() ?? sumsInThisThread()
    const failed = (error: unknown): Promise<never> => Promise.reject(new BucketUnavailable(messageOf(error)))
    return {
      add: (pieces, crc) => sums.add(pieces, crc).catch(failed),
      finish: () => sums.finish().catch(failed),
      close: () => sums.close(),
    }
  }

  async write(key: string, body: Upload): Promise<void> {
    let isOver = false
    const chunks = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of body.chunks()) {
        if (isOver) throw new BucketError('the upload was given up', 'refused')
        yield chunk
      }
    }
    try {
      await this.#ask(
        'write',
        key,
        bucket => bucket.write(key, { ...body, chunks }),
        this.#parts.limits.uploadMs,
      )
    } finally {
      isOver = true
    }
    this.measures.writtenBytes += body.bytes
  }

  /** Yields the segments of a folder in the order of their numbers, from one number up to another. */
  async *list(folder: string, from = 0, to = Number.POSITIVE_INFINITY): AsyncGenerator<ListedSegment> {
    const before = Number.isFinite(to) ? numberText(to) : REPLACEMENTS
    for await (const object of this.#objectsIn(folder, { after: numberText(from), before })) {
      const segment = nameIn(object.key)
      if (segment !== null) yield { ...segment, ...object }
    }
  }

  /** Yields the replacements of a folder that end behind an offset, in the order of their ends. */
  async *listReplacements(folder: string, offset = -1): AsyncGenerator<ListedReplacement> {
    for await (const object of this.#objectsIn(folder, { after: replacementsFrom(offset + 1) })) {
      const replacement = parseReplacementName(object.key)
      if (replacement !== null) yield { ...replacement, ...object }
    }
  }

  async *#objectsIn(folder: string, range: ListRange): AsyncGenerator<{ key: string; bytes: number }> {
    const max = this.#parts.limits.pageKeys
    for (let wanted: ListRange | null = { ...range, max }; wanted !== null;) {
      const asked: ListRange = wanted
      const page: Listed[] = await this.#ask('list', folder, bucket => bucket.list(folder, asked))
      for (const { name, bytes } of page) yield { key: `${folder}/${name}`, bytes }
      wanted = page.length < max ? null : { ...asked, after: page.at(-1)!.name }
    }
  }

  /** True if a folder has a segment with this number, or a higher one. */
  async hasSegments(folder: string, from = 0): Promise<boolean> {
    const range = { after: numberText(from), before: REPLACEMENTS, max: 1 }
    return (await this.#ask('list', folder, bucket => bucket.list(folder, range))).length > 0
  }

  async namesIn(folder: string): Promise<string[]> {
    return (await this.#ask('list', folder, bucket => bucket.list(folder))).map(({ name }) => name)
  }

  /** Makes each kind of request once, with an object of this name. Returns what has failed; null: nothing has. */
  async check(folder: string, name: string): Promise<string | null> {
    const key = `${folder}/${name}`
    const content = Buffer.from('dmq checks this bucket\n')
    const sum = contentMd5()
    sum.add(content)
    const chunks = async function* (): AsyncGenerator<Buffer> {
      yield Buffer.from(content)
    }
    const body = { bytes: content.length, md5: sum.finish(), chunks }
    try {
      await this.#ask('write', key, bucket => bucket.write(key, body))
      await this.part(key, { position: 0, bytes: content.length, crc: crc32(content) })
      await this.#ask('list', folder, bucket => bucket.list(folder, { max: 1 }))
      await this.remove(key)
      return null
    } catch (error) {
      return messageOf(error)
    }
  }

  remove(key: string): Promise<void> {
    return this.#ask('delete', key, bucket => bucket.remove(key))
  }

  async #ask<T>(
    verb: string,
    key: string,
    request: (bucket: ObjectStore) => Promise<T>,
    ms = this.#parts.limits.requestMs,
  ): Promise<T> {
    const { bucket, clock } = this.#parts
    if (bucket === null) throw new BucketUnavailable(NO_BUCKET)
    this.measures.requests += 1
    try {
      const result = await within<T | typeof LATE>(request(bucket), ms, clock, LATE)
      if (result !== LATE) return result
      throw new Error(`cannot ${verb} ${bucket.locate(key)}: no response within ${ms / 1_000} s`)
    } catch (error) {
      this.measures.failures += 1
      const isRefused = error instanceof BucketError && error.trouble !== 'passing'
      throw new (isRefused ? BucketRefusal : BucketUnavailable)(messageOf(error))
    }
  }

  #damaged(key: string, what: string): DamagedObject {
    return new DamagedObject(`${this.#parts.bucket!.locate(key)} ${what}`)
  }
}
