import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import {
  CopyObjectCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { messageOf } from '../base/errors.ts'
import { type Bucket, BucketError, type Listed, type Precondition, type Upload } from './bucket.ts'
import { sleep } from './clock.ts'
import { nodeClock } from './node-clock.ts'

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
const PASSING_CODES =
  /^(RequestTimeout|RequestTimeTooSkewed|BadDigest|IncompleteBody|ExpiredToken|TimeoutError)$/
const NETWORK_CODES = /^(E[A-Z_]+|ERR_STREAM_PREMATURE_CLOSE)$/

const ACCESS =
  'The credentials need s3:ListBucket and s3:GetObject; to write a backup, also s3:PutObject and s3:DeleteObject'
const CREDENTIALS = 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE'
const REGION = 'Set AWS_REGION to the region of the bucket'
const REMEDIES: Readonly<Record<string, string>> = {
  AccessDenied: ACCESS,
  AuthorizationHeaderMalformed: REGION,
  CredentialsProviderError: CREDENTIALS,
  InvalidAccessKeyId: CREDENTIALS,
  NoSuchBucket: 'Create the bucket first, or check its name and the endpoint',
  PermanentRedirect: REGION,
  SignatureDoesNotMatch: CREDENTIALS,
}

type Failure = Error & { readonly code?: string; readonly $metadata?: { readonly httpStatusCode?: number } }

const statusOf = (error: unknown): number | undefined => (error as Failure).$metadata?.httpStatusCode
const isAbsent = (error: unknown): boolean =>
  statusOf(error) === 404 && (error as Failure).name !== 'NoSuchBucket'

/** A bucket of Amazon S3, or of a server with its API. Credentials, region and endpoint are found as by AWS's own tools. */
export class S3Bucket implements Bucket {
  readonly #client: S3Client
  readonly #bucket: string
  readonly #prefix: string
  /** False once the server has said that it has no conditional writes. */
  #sendsPreconditions = true

  constructor({ bucket, prefix, endpoint, timeoutMs }: S3Address) {
    this.#bucket = bucket
    this.#prefix = prefix
    const defaults = new S3Client({}).config
    this.#client = new S3Client({
      ...(endpoint === undefined ? {} : { endpoint }),
      region: () => defaults.region().catch(() => process.env.AWS_DEFAULT_REGION || 'us-east-1'),
      // Other servers than Amazon's rarely have a host name for each bucket.
      endpointProvider: (parameters, context) =>
        defaults.endpointProvider(
          { ...parameters, ForcePathStyle: parameters.Endpoint !== undefined },
          context,
        ),
      // The SDK's own checksums need a trailer that many servers refuse. Content-MD5 does the same work.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      maxAttempts: 1,
      requestHandler: { connectionTimeout: timeoutMs, socketTimeout: timeoutMs },
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    })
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
      return { content: Buffer.concat(await (Body as Readable).toArray()), etag: ETag! }
    })
  }

  read(key: string, position: number, target: Buffer): Promise<number | null> {
    const Range = `bytes=${position}-${position + Math.max(1, target.length) - 1}`
    return this.#orNull('read', key, async () => {
      const response = await this.#client
        .send(new GetObjectCommand({ ...this.#at(key), Range }))
        .catch(error => {
          // The range begins at the object's end, or behind it.
          if (statusOf(error) === 416) return null
          throw error
        })
      let filled = 0
      for await (const chunk of (response?.Body ?? []) as AsyncIterable<Buffer>)
        filled += chunk.copy(target, filled)
      return filled
    })
  }

  etagOf(key: string): Promise<string | null> {
    return this.#orNull(
      'read',
      key,
      async () => (await this.#client.send(new HeadObjectCommand(this.#at(key)))).ETag!,
    )
  }

  put(key: string, body: Buffer | Upload, precondition: Precondition): Promise<boolean> {
    const condition = precondition === null ? { IfNoneMatch: '*' } : { IfMatch: precondition }
    const send = async (): Promise<boolean> => {
      const isConditional = this.#sendsPreconditions
      try {
        await this.#upload(key, body, isConditional ? condition : {})
        return true
      } catch (error) {
        if (statusOf(error) === 412 || (isAbsent(error) && precondition !== null)) return false
        if (statusOf(error) !== 501 || !isConditional) throw error
        this.#sendsPreconditions = false
        return send()
      }
    }
    return this.#trying('write', key, send)
  }

  async #upload(key: string, body: Buffer | Upload, condition: object): Promise<void> {
    const request = { ...this.#at(key), ...condition }
    if (Buffer.isBuffer(body)) {
      const ContentMD5 = createHash('md5').update(body).digest('base64')
      return void (await this.#client.send(new PutObjectCommand({ ...request, Body: body, ContentMD5 })))
    }

    // The SDK neither listens for the errors of a body, nor ends one that the server has refused.
    const failure = new AbortController()
    const Body = Readable.from(body.chunks(), { objectMode: false }).on('error', error =>
      failure.abort(error),
    )
    const command = new PutObjectCommand({
      ...request,
      Body,
      ContentLength: body.bytes,
      ContentMD5: body.md5,
    })
    try {
      await this.#client.send(command, { abortSignal: failure.signal })
    } catch (error) {
      throw failure.signal.reason ?? error
    } finally {
      Body.destroy()
    }
  }

  async copy(from: string, to: string): Promise<void> {
    const CopySource = `${this.#bucket}/${this.#prefix}${from}`.split('/').map(encodeURIComponent).join('/')
    await this.#trying('write', to, () =>
      this.#client.send(new CopyObjectCommand({ ...this.#at(to), CopySource })),
    )
  }

  async list(folder: string): Promise<Listed[]> {
    const Prefix = this.#prefix + (folder === '' ? '' : `${folder}/`)
    const all: Listed[] = []
    let ContinuationToken: string | undefined
    do {
      const command = new ListObjectsV2Command({
        Bucket: this.#bucket,
        Prefix,
        Delimiter: '/',
        ContinuationToken,
      })
      const page = await this.#trying('list', folder, () => this.#client.send(command))
      for (const { Key, Size = 0 } of page.Contents ?? [])
        all.push({ name: Key!.slice(Prefix.length), bytes: Size })
      for (const common of page.CommonPrefixes ?? [])
        all.push({ name: common.Prefix!.slice(Prefix.length, -1), bytes: 0 })
      ContinuationToken = page.IsTruncated ? page.NextContinuationToken : undefined
    } while (ContinuationToken !== undefined)
    // Web consoles make an empty object that stands for a folder.
    return all.filter(({ name }) => name !== '')
  }

  async remove(key: string): Promise<void> {
    await this.#orNull('delete', key, () => this.#client.send(new DeleteObjectCommand(this.#at(key))))
  }

  close(): void {
    this.#client.destroy()
  }

  #orNull<T>(verb: string, key: string, request: () => Promise<T>): Promise<T | null> {
    return this.#trying(verb, key, () =>
      request().catch(error => (isAbsent(error) ? null : Promise.reject(error))),
    )
  }

  async #trying<T>(verb: string, key: string, request: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++)
      try {
        return await request()
      } catch (error) {
        const { name, code = '' } = error as Failure
        const status = statusOf(error) ?? 0
        // 409: two conditional writes of a key have met.
        const mayPass =
          status >= 500 ||
          status === 429 ||
          status === 409 ||
          PASSING_CODES.test(name) ||
          NETWORK_CODES.test(code)
        if (!mayPass || tries === TRIES) {
          const remedy = REMEDIES[name] ?? (status === 403 ? ACCESS : undefined)
          const cause = `${name === 'Error' ? '' : `${name}: `}${messageOf(error) || code}`.replace(/\.$/, '')
          throw new BucketError(
            `cannot ${verb} ${this.locate(key)}: ${cause}${remedy ? `. ${remedy}` : ''}`,
            mayPass,
          )
        }
        // S3 asks for growing pauses when it says SlowDown.
        await sleep(nodeClock, BACKOFF_MS * 2 ** tries * Math.random())
      }
  }
}
