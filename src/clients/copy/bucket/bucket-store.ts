import { FatalError } from 'dmq-wire/base/errors'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import { type Bucket, BucketError, type Precondition, type Upload } from '../../../shared/io/bucket.ts'
import { sleep } from '../../../shared/io/clock.ts'
import { Spool } from '../../../shared/io/spool.ts'
import { Archived, type BackupStore, type CountedFile, type NameRange } from '../folder/backup-store.ts'
import { isLogName } from '../folder/partition-folders.ts'
import { Later, PAUSE_MS } from '../patience.ts'
import { BucketLease, type LeaseOptions } from './bucket-lease.ts'

export type BucketOptions = LeaseOptions & {
  /** Opens a file that nobody else sees, and that is gone when it is closed. */
  readonly temporaryFile: () => Promise<AsyncFile>
  /** How long a request that fails is tried again while no upload gets through. */
  readonly timeoutMs: number
  readonly spoolBytes?: number
}

/** One spool fills while the other is uploaded. */
const SPOOL_BYTES = 256 * 2 ** 20
/** A smaller object is downloaded and written again with its next batches. Else each run would add one for every partition. */
const CONTINUED_BYTES_MAX = 2 ** 20
const UPLOADS_AT_ONCE = 6

/**
 * A backup in a bucket. Its objects have the names and the bytes that the files of a folder have.
 *
 * Batches gather in a spool, and go up as whole objects. An object is replaced only by its
 * ETag, and only if the lease was still held after that ETag was read. So a run that has lost its lease overwrites nothing.
 * Where the server has no conditions, the lease is confirmed before the last byte of each write.
 */
export class BucketStore implements BackupStore {
  readonly #bucket: Bucket
  readonly #options: BucketOptions
  #lease: BucketLease | null = null
  /** The first fills; the second is uploaded, or empty. */
  #spools: [Spool, Spool] | null = null
  #uploading: Promise<void> = Promise.resolve()
  /** Objects in the filling spool that the bucket has in a shorter form. */
  #continued = new Set<string>()
  /** The objects in the filling spool and in the one before it, as they will be when all appends that wait are done. */
  #open = new Set<string>()
  #closed: ReadonlySet<string> = new Set()
  #openBytes = 0
  #uploadedAt = Number.NEGATIVE_INFINITY
  /** Spools change places only between appends. */
  readonly #turns = new Semaphore(1)

  constructor(bucket: Bucket, options: BucketOptions) {
    this.#bucket = bucket
    this.#options = options
  }

  locate(name: string): string {
    return this.#bucket.locate(name)
  }

  read(name: string, position: number, target: Buffer): Promise<number | null> {
    return this.#retry(() => this.#bucket.read(name, position, target))
  }

  async readFile(name: string): Promise<Buffer | null> {
    return (await this.#retry(() => this.#bucket.get(name)))?.content ?? null
  }

  async list(folder: string): Promise<string[]> {
    return (await this.#retry(() => this.#bucket.list(folder))).map(({ name }) => name)
  }

  /** Must come before a backup is written. Throws {@link FatalError} if another run writes to the backup. */
  async lock(): Promise<void> {
    this.#lease = await this.#retry(() => BucketLease.acquire(this.#bucket, this.#options))
  }

  canAppend(name: string, bytes: number): boolean {
    return this.#open.has(name) || (bytes < CONTINUED_BYTES_MAX && !this.#closed.has(name))
  }

  append(name: string, position: number, batches: readonly Buffer[]): Promise<void> {
    this.#open.add(name)
    this.#openBytes += batches.reduce((sum, { length }) => sum + length, 0)
    const isFull = this.#openBytes >= (this.#options.spoolBytes ?? SPOOL_BYTES)
    if (isFull) this.#closeAll(this.#open)
    return this.#spooling(async ([filling, leaving]) => {
      if (filling.sizeOf(name) !== position) {
        if (leaving.sizeOf(name) !== undefined) await this.#uploading
        await this.#reopen(filling, name, position)
      }
      await filling.append(name, batches)
      if (isFull) await this.#startUpload()
    })
  }

  #closeAll(closed: ReadonlySet<string>): void {
    this.#closed = closed
    this.#open = new Set()
    this.#openBytes = 0
  }

  async closeFile(): Promise<void> {}

  sync(): Promise<void> {
    this.#closeAll(new Set())
    return this.#spooling(async () => {
      await this.#startUpload()
      await this.#uploading
    })
  }

  /** After a failure the caller begins again from the last sync, so all that is spooled goes. */
  #spooling(work: (spools: readonly [Spool, Spool]) => Promise<void>): Promise<void> {
    return this.#turns.run(async () => {
      const { temporaryFile } = this.#options
      this.#spools ??= [new Spool(await temporaryFile()), new Spool(await temporaryFile())]
      try {
        await work(this.#spools)
      } catch (error) {
        await this.#uploading.catch(() => {})
        this.#uploading = Promise.resolve()
        this.#continued.clear()
        for (const spool of this.#spools) spool.clear()
        throw error
      }
    })
  }

  /** Begins an object in the spool with the first `bytes` that the bucket has of it. */
  async #reopen(spool: Spool, name: string, bytes: number): Promise<void> {
    spool.drop(name)
    await spool.append(name, [])
    for (let at = 0; at < bytes; at += CONTINUED_BYTES_MAX) {
      const part = Buffer.allocUnsafe(Math.min(CONTINUED_BYTES_MAX, bytes - at))
      if ((await this.read(name, at, part)) !== part.length)
        throw new Later(`${this.locate(name)} is shorter than the ${bytes} bytes that were written to it`)
      await spool.append(name, [part])
      this.#continued.add(name)
      this.#openBytes += part.length
    }
  }

  async #startUpload(): Promise<void> {
    await this.#uploading
    const [full, empty] = this.#spools!
    const continued = this.#continued
    empty.clear()
    this.#spools = [empty, full]
    this.#continued = new Set()
    this.#uploading = inParallel(full.keys, UPLOADS_AT_ONCE, async name => {
      const upload = full.uploadOf(name)
      // The name of a new object is free, unless a killed run has left one, or a try of this upload got through.
      await this.#retry(async () => {
        if (continued.has(name) || !(await this.#put(name, upload, null))) await this.#replace(name, upload)
      })
      this.#uploadedAt = this.#options.clock.monotonic()
    })
    // Whoever waits for the upload next gets its error.
    this.#uploading.catch(() => {})
  }

  replaceFile(name: string, bytes: Buffer): Promise<void> {
    return this.#retry(() => this.#replace(name, bytes))
  }

  async #put(name: string, body: Buffer | Upload, precondition: Precondition): Promise<boolean> {
    return this.#bucket.put(name, body, precondition, await this.#lease?.guard())
  }

  async #replace(name: string, body: Buffer | Upload): Promise<void> {
    for (let tries = 0; tries < 3; tries++) {
      const etag = await this.#bucket.etagOf(name)
      await this.#confirmLease()
      if (await this.#put(name, body, etag)) return
    }
    throw new FatalError(
      `${this.locate(name)} changes while it is written. Keep other programs out of the backup`,
    )
  }

  remove(name: string): Promise<void> {
    return this.#retry(() => this.#confirmLease().then(() => this.#bucket.remove(name)))
  }

  /** As in a folder, what the manifest does not count goes to `aside/`. */
  async setStraysAside(folder: string, counted: readonly CountedFile[], paged?: NameRange): Promise<void> {
    const sizes = new Map(counted.map(({ name, bytes }) => [name, bytes]))
    const aside = `aside/${Math.round(this.#options.clock.epoch())}`
    const inFolder = (name: string): string => name.slice(folder.length + 1)
    // A name sorts right behind its own beginning.
    const ranges =
      paged === undefined
        ? [{}]
        : [{ before: inFolder(paged.from) }, { after: inFolder(paged.to).slice(0, -1) }]
    const lists = await Promise.all(ranges.map(range => this.#retry(() => this.#bucket.list(folder, range))))
    for (const listed of lists.flat()) {
      const name = `${folder}/${listed.name}`
      const bytes = sizes.get(name)
      const hasTail = name === counted.at(-1)?.name && listed.bytes > bytes!
      if (!isLogName(listed.name) || (bytes !== undefined && !hasTail)) continue
      try {
        await this.#retry(() => this.#bucket.copy(name, `${aside}/${name}`))
        if (bytes === undefined) await this.remove(name)
        else await this.#truncate(name, bytes)
      } catch (error) {
        // It does not count, and so does no harm where it is.
        if (!(error instanceof Archived)) throw error
      }
    }
  }

  async #truncate(name: string, bytes: number): Promise<void> {
    const kept = Buffer.allocUnsafe(bytes)
    if ((await this.read(name, 0, kept)) === bytes) await this.replaceFile(name, kept)
  }

  /** A reader has none. All that it writes is its report of damage. */
  async #confirmLease(): Promise<void> {
    await this.#lease?.confirm()
  }

  /** One object that is throttled must not undo the hundreds that have arrived. Throws errors as a copy tells them apart. */
  async #retry<T>(request: () => Promise<T>): Promise<T> {
    const { clock, timeoutMs } = this.#options
    for (const began = clock.monotonic(); ; await sleep(clock, PAUSE_MS))
      try {
        return await request()
      } catch (error) {
        if (!(error instanceof BucketError)) throw error
        if (error.trouble === 'archived') throw new Archived(error.message)
        if (error.trouble === 'refused') throw new FatalError(error.message)
        const lastedMs = clock.monotonic() - Math.max(began, this.#uploadedAt)
        if (lastedMs >= timeoutMs) throw new Later(error.message, lastedMs)
      }
  }

  async close(): Promise<void> {
    await this.#uploading.catch(() => {})
    await this.#lease?.release()
    this.#bucket.close()
    for (const spool of this.#spools ?? []) await spool.close()
  }
}
