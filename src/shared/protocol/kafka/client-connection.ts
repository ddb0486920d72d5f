import { type Loan, pool } from '../../base/memory-pool.ts'
import type { AnyApi, RequestOf, ResponseOf } from './apis/api.ts'
import { encodeRequest, readResponse } from './headers.ts'
import { MalformedMessage, WireReader } from './wire-reader.ts'

/** Carries the requests of one connection, and their responses in the same order: a socket, or the simulator's network. */
export type FrameLink = {
  readonly isOpen: boolean
  /** Neither request nor response include their length. Resolves with null if the connection ends first. */
  ask(request: Buffer, timeoutMs: number): Promise<Buffer | null>
  close(): void
}

export type ClientConnectionOptions = {
  readonly clientId?: string | null
  /** True: a response with bytes behind its last field is malformed. Kafka's own clients let those pass. */
  readonly isStrict?: boolean
}

export type AskOptions = {
  /** Passed to the link. Left out: there is no limit. */
  readonly timeoutMs?: number
  /** With it, the bytes in the response are good only until it ends. Their memory is then used again. */
  readonly loan?: Loan | undefined
}

/** The connection has ended before the response came. The request may have taken effect. */
export class ConnectionClosed extends Error {
  override name = 'ConnectionClosed'

  constructor(options?: ErrorOptions) {
    super('the connection was closed', options)
  }
}

/**
 * A client's connection to a broker. Any number of requests may be under way. They reject with {@link ConnectionClosed},
 * whose `cause` is the error of the link if it had one, or with {@link MalformedMessage}.
 */
export class ClientConnection {
  readonly #link: FrameLink
  readonly #clientId: string | null
  readonly #isStrict: boolean
  #correlationId = 0

  constructor(link: FrameLink, { clientId = null, isStrict = false }: ClientConnectionOptions = {}) {
    this.#link = link
    this.#clientId = clientId
    this.#isStrict = isStrict
  }

  get isOpen(): boolean {
    return this.#link.isOpen
  }

  /** Fields that the request leaves out have their defaults. */
  ask<A extends AnyApi>(
    api: A,
    version: number,
    request: Partial<RequestOf<A>>,
    options?: AskOptions,
  ): Promise<ResponseOf<A>> {
    return this.askEncoded(api, version, this.encode(api, version, request), options)
  }

  /** Sends bytes from {@link encodeRequest}, for a caller that sends the same again and again. They must not change before the response. */
  askEncoded<A extends AnyApi>(
    api: A,
    version: number,
    request: Buffer,
    { timeoutMs = Number.POSITIVE_INFINITY, loan }: AskOptions = {},
  ): Promise<ResponseOf<A>> {
    return this.decode(api, version, this.#link.ask(request, timeoutMs), loan)
  }

  close(): void {
    this.#link.close()
  }

  protected encode<A extends AnyApi>(api: A, version: number, request: Partial<RequestOf<A>>): Buffer {
    this.#correlationId = (this.#correlationId + 1) | 0
    return encodeRequest(api, version, request, {
      correlationId: this.#correlationId,
      clientId: this.#clientId,
    })
  }

  protected async decode<A extends AnyApi>(
    api: A,
    version: number,
    coming: Promise<Buffer | null>,
    loan?: Loan,
  ): Promise<ResponseOf<A>> {
    const bytes = await arrived(coming)
    loan?.whenEnded(() => pool.release(bytes))
    const reader = new WireReader(bytes)
    const response = readResponse(reader, api, version)
    if (this.#isStrict && reader.remaining > 0)
      throw new MalformedMessage(`${reader.remaining} bytes are left over`)
    return response
  }
}

/** Resolves with what a link brings. Rejects with {@link ConnectionClosed} if that is nothing. */
export function arrived(coming: Promise<Buffer | null>): Promise<Buffer> {
  return coming.then(
    bytes => bytes ?? Promise.reject(new ConnectionClosed()),
    (cause: unknown) => Promise.reject(new ConnectionClosed({ cause })),
  )
}
