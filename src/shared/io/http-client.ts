import { Agent, type AgentOptions, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { bodyIn } from 'dmq-wire/base/body-text'
import { CONNECT_TIMEOUT } from 'dmq-wire/base/network-errors'
import { timeoutOf } from './clock.ts'
import type { Dial, Expected } from './tls/node-dialer.ts'
import { connectionBy } from './tls/node-dialer.ts'

/** One answer: status, headers and the parsed JSON body (null where there is none). */
export type HttpAnswer = {
  readonly status: number
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly body: unknown
}

export type HttpRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly url: string
  readonly body?: string | Buffer
  readonly headers?: Readonly<Record<string, string>>
  readonly timeoutMs: number
  /** For {@link HttpOptions.identify}: the caller whose request this node passes on. */
  readonly onBehalfOf?: string
  /** The name of the route that is called, for {@link HttpOptions.hasPoolPerRoute}. */
  readonly routeName?: string
  /** The kind of node whose certificate is expected, for a path that both kinds serve. Left out: the path tells. */
  readonly peerKind?: Expected['kind']
}

export type OpenRequest = Omit<HttpRequest, 'timeoutMs' | 'routeName'> & { readonly idleMs: number }
export type OpenAnswer = Omit<HttpAnswer, 'body'> & { readonly body: AsyncGenerator<Buffer> }

/** Sends requests as {@link HttpClient} does. */
export type HttpSender = Pick<HttpClient, 'send'>

/** A connection that is not made in this time is given up, and one that nobody uses for so long is closed. */
const CONNECTION_MS = 3_000
const CONNECTIONS = { keepAlive: true, maxSockets: 8, timeout: CONNECTION_MS }
/** Connections of one route to one node. Changes that are under way together share their commits. */
export const ROUTE_CONNECTIONS_MAX = 32

export type HttpOptions = {
  /**
   * For a node: each route has its own connections, and others again for the requests that are passed on for clients. A request may be
   * answered only after a further one of the same node, as a new queue is after the topic of the groups. In one pool they would deadlock.
   */
  readonly hasPoolPerRoute?: boolean
  /** Multiplies the `timeoutMs` of each request. */
  readonly timeoutFactor?: number
  /** Opens the connections of a node that has a certificate. */
  readonly dial?: Dial | null
  /** For a command: every address is reached with TLS, also those that the cluster names with `http://`. */
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string } | null
  /** Returns the headers that say who asks. Those of a request go first. */
  readonly identify?: (method: string, url: URL, onBehalfOf?: string) => Readonly<Record<string, string>>
}

type Expecting = { readonly expected: Expected }
type Sent = Pick<HttpRequest, 'method' | 'url' | 'body' | 'headers' | 'onBehalfOf' | 'peerKind'> & {
  readonly signal: AbortSignal
}

/**
 * HTTP to other nodes and for the CLI. Throws when no answer comes (refused, reset, timed out); every answer that comes is
 * returned, whatever its status.
 */
export class HttpClient {
  readonly #pools = new Map<string, Agent>()
  /** A stream may last for hours, and must not make other requests wait for a connection. */
  readonly #streamAgent: Agent
  /** Agent for HTTPS, for the CLI. */
  #secureAgent: Agent | null = null
  readonly #options: HttpOptions

  constructor(options: HttpOptions = {}) {
    this.#options = options
    this.#streamAgent = this.#newAgent({ timeout: CONNECTION_MS })
  }

  #newAgent(options: AgentOptions): Agent {
    const agent = new Agent(options)
    const { dial } = this.#options
    if (dial) agent.createConnection = connectionBy(dial, sent => (sent as Expecting).expected)
    return agent
  }

  #poolOf(routeName: string, isPassedOn: boolean): Agent {
    const { hasPoolPerRoute = false } = this.#options
    const key = hasPoolPerRoute ? `${routeName} ${isPassedOn}` : ''
    const pool =
      this.#pools.get(key) ??
      this.#newAgent(hasPoolPerRoute ? { ...CONNECTIONS, maxSockets: ROUTE_CONNECTIONS_MAX } : CONNECTIONS)
    this.#pools.set(key, pool)
    return pool
  }

  async send({ timeoutMs, routeName = '', ...rest }: HttpRequest): Promise<HttpAnswer> {
    const signal = AbortSignal.timeout(Math.ceil(timeoutOf(this.#options, timeoutMs)))
    try {
      const response = await this.#answer(
        { ...rest, signal },
        this.#poolOf(routeName, rest.onBehalfOf !== undefined),
      )
      const { statusCode, headers } = response
      return { status: statusCode!, headers, body: bodyIn(await text(response)) }
    } catch (error) {
      throw signal.aborted ? signal.reason : error
    }
  }

  /**
   * The body of an answer of any length, as it arrives. Throws on any status but 200, with message and `code` of the answer, and when
   * nothing arrives for `idleMs`. The connection is closed when the caller stops reading.
   */
  async *stream({ url, idleMs }: { url: string; idleMs: number }): AsyncGenerator<Buffer> {
    const { status, body } = await this.open({ method: 'GET', url, idleMs })
    if (status !== 200) throw refusalOf(status, await text(body))
    yield* body
  }

  /** Resolves with an answer of any status when its head is there. The connection is closed when the caller stops reading, or `left` is aborted. */
  async open({ idleMs, ...request }: OpenRequest, left?: AbortSignal): Promise<OpenAnswer> {
    const idle = new AbortController()
    const inTime = async <T>(coming: Promise<T>): Promise<T> => {
      const timer = setTimeout(() => idle.abort(), idleMs)
      try {
        return await coming
      } catch (error) {
        throw idle.signal.aborted ? new Error(`nothing has come for ${idleMs} ms`) : error
      } finally {
        clearTimeout(timer)
      }
    }

    const signal = left === undefined ? idle.signal : AbortSignal.any([idle.signal, left])
    const response = await inTime(this.#answer({ ...request, signal }, this.#streamAgent))
    // Nobody may have begun to read when it is cut off.
    response.on('error', () => {})
    async function* body(): AsyncGenerator<Buffer> {
      const chunks = response[Symbol.asyncIterator]() as AsyncIterator<Buffer>
      try {
        for (let next = await inTime(chunks.next()); next.done !== true; next = await inTime(chunks.next()))
          yield next.value
      } finally {
        response.destroy()
      }
    }
    return { status: response.statusCode!, headers: response.headers, body: body() }
  }

  async #answer(
    { url: given, body, onBehalfOf, peerKind, ...options }: Sent,
    plain: Agent,
  ): Promise<IncomingMessage> {
    const url = this.#options.tls ? withTls(new URL(given)) : new URL(given)
    const agent = url.protocol === 'https:' ? await this.#secure() : plain
    const type = body === undefined ? {} : { 'content-type': 'application/json' }
    const headers = {
      ...type,
      ...this.#options.identify?.(options.method, url, onBehalfOf),
      ...options.headers,
    }
    const expecting: Expecting = {
      expected: { kind: peerKind ?? (url.pathname.startsWith('/api/v1/storage') ? 'storage' : 'metadata') },
    }
    return new Promise((resolve, reject) => {
      const sent = request(url, { ...options, ...expecting, agent, headers }, resolve)
      // A request that still waits for its connection tells of its end only when that is there.
      if (this.#options.dial) options.signal.addEventListener('abort', () => reject(options.signal.reason))
      sent.on('error', reject)
      sent.on('timeout', () => {
        if (sent.socket?.connecting) sent.destroy(noConnection())
      })
      sent.end(body)
    })
  }

  async #secure(): Promise<Agent> {
    const { Agent } = await import('node:https')
    this.#secureAgent ??= new Agent({ ...CONNECTIONS, ...this.#options.tls })
    return this.#secureAgent
  }

  close(): void {
    for (const pool of this.#pools.values()) pool.destroy()
    this.#streamAgent.destroy()
    this.#secureAgent?.destroy()
  }
}

function withTls(url: URL): URL {
  return url.protocol === 'https:'
    ? url
    : new URL(`https://${url.hostname}:${url.port || 80}${url.pathname}${url.search}`)
}

function noConnection(): Error {
  return Object.assign(new Error(`no connection in ${CONNECTION_MS} ms`), { code: CONNECT_TIMEOUT })
}

function refusalOf(status: number, answer: string): Error {
  const { error } = (bodyIn(answer) ?? {}) as { error?: { message?: unknown; code?: unknown } }
  const message = typeof error?.message === 'string' ? error.message : `status ${status}`
  return Object.assign(new Error(message), { code: error?.code })
}
