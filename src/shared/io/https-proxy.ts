// HTTPS to servers outside the cluster, through the proxy of HTTPS_PROXY. Nodes never use it among themselves. The NO_PROXY of an
// agent's own `proxyEnv` knows no networks.

import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { Agent, type AgentOptions, request as httpsRequest, type RequestOptions } from 'node:https'
import { BlockList, isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import { messageOf } from 'dmq-wire/base/errors'
import { plainHost } from 'dmq-wire/base/node-address'

const LOOPBACK = 'localhost,127.0.0.0/8,::1'
const TUNNEL_MS = 30_000

export function hasProxy(env: NodeJS.ProcessEnv = process.env): boolean {
  return Boolean(env.https_proxy || env.HTTPS_PROXY)
}

/** Null: the host is reached directly. Throws if it needs a proxy, and HTTPS_PROXY names none that can be used. */
export function proxyFor(host: string, port: number, env: NodeJS.ProcessEnv = process.env): URL | null {
  const text = (env.https_proxy || env.HTTPS_PROXY)?.trim()
  const exceptions = `${LOOPBACK},${env.no_proxy || env.NO_PROXY || ''}`.toLowerCase().split(/[\s,]+/)
  const name = plainHost(host).toLowerCase().replace(/\.$/, '')
  if (!text || exceptions.some(entry => entry !== '' && covers(entry, name, port))) return null
  const url = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (url?.protocol === 'http:' || url?.protocol === 'https:') return url
  // The text may have a password.
  throw new Error(
    `HTTPS_PROXY is ${url === null ? 'no URL' : `a URL of ${url.protocol}`}; expected http://host:port or https://host:port. Correct it, or add ${name} to NO_PROXY`,
  )
}

function covers(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true
  const [, named = entry, ownPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (ownPort !== undefined && Number(ownPort) !== port) return false
  const [base = '', length] = plainHost(named).split('/')
  const version = isIP(base)
  if (version === 0) return `.${host}`.endsWith(`.${base.replace(/^\*?\.|\.$/g, '')}`)

  const [family, bits] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const prefix = Number(length ?? bits)
  if (isIP(host) !== version || length === '' || !Number.isInteger(prefix) || prefix < 0 || prefix > bits)
    return false
  const network = new BlockList()
  network.addSubnet(base, prefix, family)
  return network.check(host, family)
}

/** Opens each connection directly or through the proxy, as its host requires. TLS ends at the server, not at the proxy. */
export class ProxyAgent extends Agent {
  constructor(options: AgentOptions = {}) {
    super({ keepAlive: true, ...options })
  }

  override createConnection(
    options: RequestOptions,
    done?: (error: Error | null, socket: Duplex) => void,
  ): Duplex | null | undefined {
    // An agent does not look at the socket that comes with an error.
    const fail = done as (error: unknown) => void
    const host = options.host!
    const port = Number(options.port)
    try {
      const proxy = proxyFor(host, port)
      if (proxy === null) return super.createConnection(options)
      tunnel(proxy, host, port)
        .then(socket => this.#handshake({ ...options, socket }))
        .then(secure => done!(null, secure), fail)
    } catch (error) {
      fail(error)
    }
  }

  /** A request refuses a socket that has bytes to read, so it gets this one only after the handshake. */
  async #handshake(options: RequestOptions & { readonly socket: Duplex }): Promise<Duplex> {
    const secure = super.createConnection(options) as TLSSocket
    const giveUp = (): void => {
      const text = `${options.host} is silent for ${TUNNEL_MS} ms behind the proxy of HTTPS_PROXY`
      secure.destroy(Object.assign(new Error(text), { code: 'ETIMEDOUT' }))
    }
    await once(secure.setTimeout(TUNNEL_MS, giveUp), 'secureConnect')
    return secure.setTimeout(0, giveUp)
  }
}

function tunnel(proxy: URL, host: string, port: number): Promise<Duplex> {
  const target = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
  const login = Buffer.from(`${decodeURIComponent(proxy.username)}:${decodeURIComponent(proxy.password)}`)
  const request = (proxy.protocol === 'https:' ? httpsRequest : httpRequest)(proxy.origin, {
    method: 'CONNECT',
    path: target,
    headers: {
      host: target,
      ...(proxy.username !== '' && { 'proxy-authorization': `Basic ${login.toString('base64')}` }),
    },
    // Otherwise the proxy's certificate is checked against the Host header.
    servername: isIP(plainHost(proxy.hostname)) === 0 ? proxy.hostname : '',
    agent: false,
    timeout: TUNNEL_MS,
  })
  return new Promise((resolve, reject) => {
    // Callers tell by the code whether another try may help.
    const fail = (cause: string, code: string | undefined): void => {
      const text = `the proxy ${proxy.origin} does not connect to ${target}: ${cause}. Check HTTPS_PROXY, or add ${host} to NO_PROXY`
      reject(Object.assign(new Error(text), { code }))
      request.destroy()
    }
    request.on('connect', ({ statusCode = 0, statusMessage }, socket) => {
      if (statusCode >= 200 && statusCode < 300) return resolve(socket.setTimeout(0))
      socket.destroy()
      fail(`it answers ${statusCode} ${statusMessage}`, statusCode >= 500 ? 'EHOSTUNREACH' : undefined)
    })
    request.on('timeout', () => fail(`it is silent for ${TUNNEL_MS} ms`, 'ETIMEDOUT'))
    request.on('error', (error: NodeJS.ErrnoException) => fail(messageOf(error), error.code))
    request.end()
  })
}

export type FetchOptions = {
  readonly method: string
  readonly headers: Headers | Record<string, string>
  readonly body?: unknown
  readonly signal?: AbortSignal
}

/** As `fetch`, for small bodies of text. It follows no redirect. */
export async function fetchOutside(url: string, options: FetchOptions): Promise<Response> {
  const { method, signal } = options
  const headers = Object.fromEntries(new Headers(options.headers))
  const body = options.body == null ? null : String(options.body)
  const { protocol, hostname, port } = new URL(url)
  if (protocol !== 'https:' || proxyFor(hostname, Number(port || 443)) === null)
    return fetch(url, { method, headers, body, signal: signal ?? null, redirect: 'manual' })

  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // A request that still waits for its tunnel tells of its abortion only when that is there.
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true })
    const agent = new ProxyAgent({ keepAlive: false })
    httpsRequest(url, { method, headers, signal, agent }, resolve).on('error', reject).end(body)
  })
  const content = await buffer(response)
  return new Response(content.length === 0 ? null : content, {
    status: response.statusCode!,
    headers: Object.entries(response.headers).map(([name, value]): [string, string] => [name, `${value}`]),
  })
}
