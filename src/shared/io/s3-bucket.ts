import { createHash, randomUUID } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import {
  CopyObjectCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import type { Bucket, Guard, Listed, ListRange, ObjectStore, Precondition, Upload } from './bucket.ts'
import { sleep } from './clock.ts'
import { nodeClock } from './node-clock.ts'
import { readInto } from './response-body.ts'
import { S3Clients } from './s3-clients.ts'
import {
  bucketErrorOf,
  ForeignResponse,
  isAboutCredentials,
  isAbsent,
  regionIn,
  statusOf,
} from './s3-errors.ts'

/** `prefix` is empty, or ends with a slash. `timeoutMs`: how long a connection may be silent. */
export type S3Address = {
  readonly bucket: string
  readonly prefix: string
  readonly endpoint?: string | undefined
  readonly timeoutMs: number
}

/** The SDK does not repeat a request whose body is a stream, nor a response that breaks off. So all tries are made here. */
const TRIES = 4
const BACKOFF_MS = 200

/** How a server takes the ETag of a conditional write. Ceph's gateway knows it only without quotes, and some servers have none. */
type Conditions = 'quoted' | 'unquoted' | 'none'

/** A server may take long to answer the upload of more than this: it syncs slow disks, or a proxy before it buffers the body. */
const LARGE_BYTES = 64 * 1024

type UploadOptions = {
  readonly condition?: object
  readonly guard?: Guard | undefined
  readonly isLarge?: boolean
}

/** Carries the error of a guard past the tries. */
class Guarded extends Error {}

/** A bucket of Amazon S3, or of a server with its API. Credentials, region and endpoint are found as by the AWS CLI. */
export class S3Bucket implements Bucket, ObjectStore {
  readonly #clients: S3Clients
  readonly #bucket: string
  readonly #prefix: string
  #conditions: Promise<Conditions> | null = null

  /** Throws `BucketError`. */
  constructor({ bucket, prefix, endpoint, timeoutMs }: S3Address) {
    this.#bucket = bucket
    this.#prefix = prefix
    this.#clients = new S3Clients(endpoint, timeoutMs)
  }

  get #client(): S3Client {
    return this.#clients.quick
  }

  locate(key: string): string {
    return `s3://${this.#bucket}/${this.#prefix}${key}`.replace(/\/$/, '')
  }

  #at(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + key }
  }

  get(key: string): ReturnType<Bucket['get']> {
    return this.#orNull('read', key, async () => {
      const { Body, ETag } = await this.#client.send(new GetObjectCommand(this.#at(key)))
      return { content: Buffer.concat(await (Body as Readable).toArray()), etag: requireEtag(ETag) }
    })
  }

  read(key: string, position: number, target: Buffer): Promise<number | null> {
    return this.#orNull('read', key, async () => (await this.#readRange(key, position, target)).filled)
  }

  async readPart(key: string, position: number, bytes: number): Promise<Buffer | null> {
    const target = Buffer.allocUnsafeSlow(bytes)
    const filled = await this.read(key, position, target)
    return filled === null ? null : target.subarray(0, filled)
  }

  async write(key: string, body: Upload): Promise<void> {
    const isLarge = body.bytes > LARGE_BYTES
    await this.#trying('write', key, () => this.#upload(key, body, { isLarge }))
  }

  /** Too few bytes would be taken for damage, so they count only if the server says that the object ends there. */
  async #readRange(
    key: string,
    position: number,
    target: Buffer,
  ): Promise<{ filled: number; etag?: string }> {
    const Range = `bytes=${position}-${position + Math.max(1, target.length) - 1}`
    const response = await this.#client
      .send(new GetObjectCommand({ ...this.#at(key), Range }))
      .catch(error => {
        // The range begins at the object's end, or behind it.
        if (statusOf(error) === 416) return null
        throw error
      })
    if (response === null) return { filled: 0 }
    // A server or a cache may ignore the range, and send the whole object.
    const [, from = 0, size = response.ContentLength] =
      /^bytes (\d+)-\d+\/(\d+)$/.exec(response.ContentRange ?? '') ?? []
    const filled = await readInto(target, response.Body as IncomingMessage, position - Number(from))
    const etag = requireEtag(response.ETag)
    if (filled < target.length && !(position + filled >= Number(size)))
      throw new ForeignResponse(
        `the response has ${filled} of the ${target.length} bytes that were asked for`,
      )
    return { filled, etag }
  }

  /** Not by HEAD, whose response has no error code. */
  async etagOf(key: string): Promise<string | null> {
    const found = await this.#orNull('read', key, () => this.#readRange(key, 0, Buffer.alloc(1)))
    return found && (found.etag ?? (await this.get(key))?.etag ?? null)
  }

  async put(key: string, body: Buffer | Upload, precondition: Precondition, guard?: Guard): Promise<boolean> {
    const condition = conditionOf(await this.#foundConditions(), precondition)
    return this.#trying('write', key, () => this.#upload(key, body, { condition, guard }))
  }

  async hasConditions(): Promise<boolean> {
    return (await this.#foundConditions()) !== 'none'
  }

  #foundConditions(): Promise<Conditions> {
    this.#conditions ??= this.#probe(`lock.probe-${randomUUID()}`).catch(error => {
      this.#conditions = null
      throw error
    })
    return this.#conditions
  }

  /** A server has conditions only if it refuses both wrong ones, and takes a right one. */
  async #probe(key: string): Promise<Conditions> {
    const body = Buffer.from('dmq finds out whether this server has conditional writes\n')
    const takes = (conditions: Conditions, precondition: Precondition): Promise<boolean | null> =>
      this.#trying('write', key, () =>
        this.#upload(key, body, { condition: conditionOf(conditions, precondition) }).catch(error =>
          conditions !== 'none' && [400, 501].includes(statusOf(error)!) && regionIn(error) === undefined
            ? null
            : Promise.reject(error),
        ),
      )
    await takes('none', null)
    try {
      if ((await takes('quoted', null)) !== false) return 'none'
      for (const conditions of ['quoted', 'unquoted'] as const)
        if (await takes(conditions, (await this.etagOf(key)) ?? ''))
          return (await takes(conditions, `"${'0'.repeat(32)}"`)) === false ? conditions : 'none'
      return 'none'
    } finally {
      await this.remove(key).catch(() => {})
    }
  }

  /** Resolves with false if the condition does not hold. */
  async #upload(
    key: string,
    body: Buffer | Upload,
    { condition = {}, guard, isLarge = false }: UploadOptions,
  ): Promise<boolean> {
    const { bytes, md5, chunks } = Buffer.isBuffer(body) ? uploadOf(body) : body
    const checked = () => guard?.().catch(cause => Promise.reject(new Guarded('', { cause })))
    if (bytes === 0) await checked()
    const isPlain = Buffer.isBuffer(body) && (guard === undefined || bytes === 0)
    // The SDK neither listens for the errors of a body, nor ends one that the server has refused.
    const failure = new AbortController()
    const stream = isPlain
      ? null
      : Readable.from(guard === undefined ? chunks() : holdingLastByte(chunks(), bytes, checked), {
          objectMode: false,
        }).on('error', error => failure.abort(error))
    const command = new PutObjectCommand({
      ...this.#at(key),
      ...condition,
      Body: stream ?? (body as Buffer),
      ContentLength: bytes,
      ContentMD5: md5,
    })
    try {
      const client = isLarge ? this.#clients.patient : this.#client
      requireEtag((await client.send(command, { abortSignal: failure.signal })).ETag)
      return true
    } catch (error) {
      if (statusOf(error) === 412 || (isAbsent(error) && 'IfMatch' in condition)) return false
      throw failure.signal.reason ?? error
    } finally {
      stream?.destroy()
    }
  }

  async copy(from: string, to: string): Promise<void> {
    const CopySource = `${this.#bucket}/${this.#prefix}${from}`.split('/').map(encodeURIComponent).join('/')
    await this.#trying('write', to, async () => {
      const { CopyObjectResult } = await this.#client.send(
        new CopyObjectCommand({ ...this.#at(to), CopySource }),
      )
      requireEtag(CopyObjectResult?.ETag)
    })
  }

  async list(folder: string, { after = '', before, max }: ListRange = {}): Promise<Listed[]> {
    const Prefix = this.#prefix + (folder === '' ? '' : `${folder}/`)
    const all: Listed[] = []
    let ContinuationToken: string | undefined
    do {
      const command = new ListObjectsV2Command({
        Bucket: this.#bucket,
        Prefix,
        Delimiter: '/',
        ContinuationToken,
        ...(after !== '' && { StartAfter: Prefix + after }),
      })
      const page = await this.#trying('list', folder, async () => {
        const response = await this.#client.send(command)
        if (response.IsTruncated === undefined)
          throw new ForeignResponse('the response is not a list of objects')
        return response
      })
      for (const { Key, Size = 0 } of page.Contents ?? [])
        all.push({ name: Key!.slice(Prefix.length), bytes: Size })
      for (const common of page.CommonPrefixes ?? [])
        all.push({ name: common.Prefix!.slice(Prefix.length, -1), bytes: 0 })
      const isPast = before !== undefined && (page.Contents?.at(-1)?.Key ?? '') >= Prefix + before
      ContinuationToken =
        page.IsTruncated && !isPast && all.length < (max ?? Number.POSITIVE_INFINITY)
          ? page.NextContinuationToken
          : undefined
    } while (ContinuationToken !== undefined)
    // Web consoles make an empty object that stands for a folder.
    return all.filter(({ name }) => name > after && (before === undefined || name < before)).slice(0, max)
  }

  async remove(key: string): Promise<void> {
    await this.#orNull('delete', key, () => this.#client.send(new DeleteObjectCommand(this.#at(key))))
  }

  close(): void {
    this.#clients.close()
  }

  #orNull<T>(verb: string, key: string, request: () => Promise<T>): Promise<T | null> {
    return this.#trying(verb, key, () =>
      request().catch(error => (isAbsent(error) ? null : Promise.reject(error))),
    )
  }

  async #trying<T>(verb: string, key: string, request: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      const { region, quick } = this.#clients
      try {
        return await request()
      } catch (error) {
        if (error instanceof Guarded) throw error.cause
        this.#clients.region = regionIn(error) ?? this.#clients.region
        const isRenewed = isAboutCredentials(error) && (await this.#clients.renew(quick))
        if ((isRenewed || this.#clients.region !== region) && tries < TRIES) continue
        const failure = bucketErrorOf(`${verb} ${this.locate(key)}`, error)
        if (failure.trouble !== 'passing' || tries >= TRIES) throw failure
        // S3 asks for growing pauses when it says SlowDown.
        await sleep(nodeClock, BACKOFF_MS * 2 ** tries * Math.random())
      }
    }
  }
}

function requireEtag(etag: string | undefined): string {
  if (etag === undefined) throw new ForeignResponse('the response has no ETag')
  return etag
}

function conditionOf(conditions: Conditions, precondition: Precondition): object {
  if (conditions === 'none') return {}
  if (precondition === null) return { IfNoneMatch: '*' }
  return { IfMatch: conditions === 'quoted' ? precondition : precondition.replaceAll('"', '') }
}

function uploadOf(body: Buffer): Upload {
  return {
    bytes: body.length,
    md5: createHash('md5').update(body).digest('base64'),
    async *chunks() {
      yield body
    },
  }
}

/** A server stores nothing of a body that ends early. */
async function* holdingLastByte(
  chunks: AsyncIterable<Buffer>,
  bytes: number,
  check: () => unknown,
): AsyncGenerator<Buffer> {
  let left = bytes
  for await (const chunk of chunks) {
    left -= chunk.length
    if (left > 0 || chunk.length === 0) yield chunk
    else {
      yield chunk.subarray(0, -1)
      await check()
      yield chunk.subarray(-1)
    }
  }
}
