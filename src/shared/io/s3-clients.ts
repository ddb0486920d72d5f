import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { awsSettings } from './aws-settings.ts'
import { hasProxy, ProxyAgent } from './https-proxy.ts'
import { nodeClock } from './node-clock.ts'

/** The patient client bears a silence that is so many times as long. */
const PATIENCE = 12
/** Credentials are looked for again at most this often: that may ask the cloud's metadata service. */
const RENEW_MS = 2_000

type Handler = NonNullable<S3ClientConfig['requestHandler']>

/** The SDK's clients for one server. Credentials, region and endpoint are found as by the AWS CLI. */
export class S3Clients {
  /** Set when the server has named the region of the bucket. */
  region: string | undefined
  readonly #config: S3ClientConfig & { readonly ignoreCache: boolean }
  readonly #handlerOf: (silenceMs: number) => Handler
  readonly #timeoutMs: number
  #quick: S3Client
  #patient: S3Client | null = null
  #renewal: { readonly at: number; readonly done: Promise<void> } | null = null

  /** `timeoutMs`: how long a connection may be silent. Throws `BucketError`. */
  constructor(endpoint: string | undefined, timeoutMs: number) {
    const { profile, credentials, region, addressing, ca } = awsSettings()
    this.region = region
    const defaults = new S3Client(profile === undefined ? {} : { profile }).config
    // The SDK searches its files and the cloud's metadata service again for each request, unless it has found a region.
    let found: Promise<string> | undefined
    const foundRegion = (): Promise<string> => (found ??= defaults.region().catch(() => 'us-east-1'))
    this.#config = {
      ...(endpoint !== undefined && { endpoint }),
      ...(profile !== undefined && { profile }),
      ...(credentials !== undefined && { credentials }),
      // The SDK passes this on to its search for credentials. Otherwise it reads each file once in the life of a process.
      ignoreCache: true,
      region: async () => this.region ?? (await foundRegion()),
      endpointProvider: (parameters, context) => {
        const ForcePathStyle =
          addressing === 'auto' ? parameters.Endpoint !== undefined : addressing === 'path'
        return defaults.endpointProvider({ ...parameters, ForcePathStyle }, context)
      },
      // The SDK's own checksums need a trailer that many servers refuse. Content-MD5 does the same work.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      maxAttempts: 1,
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    }
    this.#timeoutMs = timeoutMs
    this.#handlerOf = socketTimeout => ({
      connectionTimeout: timeoutMs,
      socketTimeout,
      // Given mere options, the SDK sends large uploads through an agent that has none of them.
      ...((hasProxy() || ca !== undefined) && { httpsAgent: new ProxyAgent({ ca }) }),
    })
    this.#quick = this.#clientWith(this.#handlerOf(timeoutMs))
  }

  #clientWith(requestHandler: Handler, more: S3ClientConfig = {}): S3Client {
    return new S3Client({ ...this.#config, requestHandler, ...more })
  }

  get quick(): S3Client {
    return this.#quick
  }

  /** For large uploads. */
  get patient(): S3Client {
    this.#patient ??= this.#patientWith(this.#handlerOf(PATIENCE * this.#timeoutMs))
    return this.#patient
  }

  #patientWith(handler: Handler): S3Client {
    return this.#clientWith(handler, { credentials: this.#quick.config.credentials })
  }

  /** Looks for credentials again, after the server has refused those of a client. Resolves with whether there are others now. */
  async renew(refused: S3Client): Promise<boolean> {
    const at = nodeClock.monotonic()
    if (this.#quick === refused && (this.#renewal === null || at - this.#renewal.at >= RENEW_MS))
      this.#renewal = { at, done: this.#findCredentials() }
    await this.#renewal?.done
    return this.#quick !== refused
  }

  async #findCredentials(): Promise<void> {
    const secretsOf = ({ config }: S3Client): Promise<string | null> =>
      config.credentials().then(
        ({ accessKeyId, secretAccessKey, sessionToken }) =>
          `${accessKeyId} ${secretAccessKey} ${sessionToken}`,
        () => null,
      )
    // The new clients keep the connections of the old ones.
    const renewed = this.#clientWith(this.#quick.config.requestHandler)
    const [before, now] = await Promise.all([secretsOf(this.#quick), secretsOf(renewed)])
    if (now === null || now === before) return
    this.#quick = renewed
    this.#patient &&= this.#patientWith(this.#patient.config.requestHandler)
  }

  close(): void {
    this.#quick.destroy()
    this.#patient?.destroy()
  }
}
