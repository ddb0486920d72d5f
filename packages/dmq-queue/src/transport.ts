import { Agent, type ClientRequest, request } from 'node:http'
import { Agent as SecureAgent } from 'node:https'
import { clearTimeout, setTimeout } from 'node:timers'
import { bodyIn } from 'dmq-wire/base/body-text'
import { CONNECT_TIMEOUT } from 'dmq-wire/base/network-errors'
import { SEND_PLAINLY, STREAMED_ROUTES } from 'dmq-wire/rest/call-frames'
import type { Sent } from 'dmq-wire/rest/client/call'
import { BROKER_HEADER } from 'dmq-wire/rest/job-limits'
import { RAW_VALUES_TYPE } from 'dmq-wire/rest/raw-values'
import type { RestAnswer, RestRequest } from 'dmq-wire/rest/request'
import { Pulse } from './pulse.ts'
import { fitsFrame, Streams, type StreamsParts } from './streams.ts'
import type { TlsOptions } from './types.ts'

const CONNECT_MS = 3_000
/** The node, or a proxy before it, is there. It may be shutting down, and still finish its requests. */
const SIGNS_OF_LIFE: readonly unknown[] = ['ECONNREFUSED', 'ECONNRESET']
const PIECE_BYTES = 2 ** 16
/** Sockets have no limit, since each idle worker keeps one waiting. An unused one closes before its node would close it. */
const SOCKETS = { keepAlive: true, timeout: 30_000 }

/** A request to the node at `node`, both as a route's call and as HTTP carries it. */
export type Call = { readonly node: string; readonly request: RestRequest; readonly sent: Sent }

/** HTTP for workers. Unlike that of nodes and commands, it lets requests wait side by side, and lets a caller hang up. */
export class Transport {
  readonly #plain = new Agent(SOCKETS)
  readonly #secure: SecureAgent
  readonly #streams: Streams | null
  readonly #request: StreamsParts['request']
  readonly #silenceMs: number
  /** By the address of their node. */
  readonly #pulses = new Map<string, Pulse>()

  /** `silenceMs`: a node that responds to no ping for so long is gone. */
  constructor({ ca, cert, key }: TlsOptions, usesStreams: boolean, silenceMs: number) {
    const pem = (given: TlsOptions['ca']) => (typeof given === 'object' ? Buffer.from(given) : given)
    const tls = { ca: pem(ca), cert: pem(cert), key: pem(key) }
    this.#secure = new SecureAgent({ ...SOCKETS, ...tls })
    const parts: StreamsParts = {
      request: (url, headers) =>
        request(url, { headers, agent: url.startsWith('https:') ? new SecureAgent(tls) : new Agent() }),
      onSilence: () => this.#dropIdleSockets(),
      silenceMs,
    }
    this.#request = parts.request
    this.#silenceMs = silenceMs
    this.#streams = usesStreams ? new Streams(parts) : null
  }

  /** Resolves with an answer of any status. Throws if none comes: `timeoutMs` is the time in which no byte moves. */
  async send({ node, request, sent }: Call, signal?: AbortSignal): Promise<RestAnswer> {
    const login = sent.headers?.authorization
    let stream = this.#streams?.for(node, login, request)
    const asJson =
      request.asJson === undefined || stream == null || stream.takesRawValues
        ? null
        : { ...request, body: request.asJson() }
    // As JSON it is longer, and may fit no frame.
    if (asJson !== null) stream = this.#streams!.for(node, login, asJson)
    if (stream != null) {
      const answer = await stream.call(asJson ?? request, sent.timeoutMs, signal)
      // Behind a proxy, only a new connection gets to another node.
      if (answer.status === SEND_PLAINLY || answer.status >= 500) stream.retire()
      if (answer.status !== SEND_PLAINLY) return answer
    }
    // A request that cannot be repeated has nothing to gain from an early end.
    const mayEndEarly = request.isIdempotent || STREAMED_ROUTES.has(request.route.name)
    const answer = await this.#sendWithValues(
      { node, request, sent },
      mayEndEarly ? this.#pulseOf(node) : null,
      signal,
    )
    if (answer.status === 200) this.#streams?.served(node, login, request)
    return answer
  }

  async #sendWithValues(
    { node, request, sent }: Call,
    pulse: Pulse | null,
    signal?: AbortSignal,
  ): Promise<RestAnswer> {
    if (request.asJson === undefined) return this.#sendPlainly(sent, pulse, signal)
    const takers = this.#streams?.takeRawValues
    // A balancer may lead to an older node, and a proxy may let only JSON pass. So one failure ends this, until the next stream.
    if (takers?.has(node) && !fitsFrame(request)) {
      const headers = { ...sent.headers, 'content-type': RAW_VALUES_TYPE }
      const answer = await this.#sendPlainly({ ...sent, headers }, pulse, signal).catch(error => {
        takers.delete(node)
        throw error
      })
      if (!mayRefuseType(answer)) return answer
      takers.delete(node)
    }
    return this.#sendPlainly({ ...sent, body: request.asJson() }, pulse, signal)
  }

  #pulseOf(node: string): Pulse {
    const pulse = this.#pulses.get(node) ?? new Pulse(() => this.ping(node), this.#silenceMs)
    this.#pulses.set(node, pulse)
    return pulse
  }

  /** Resolves with false if an address is silent. A response of any status will do. It does not keep the process alive. */
  ping(url: string): Promise<boolean> {
    return new Promise(resolve => {
      const asking = request(`${url}/health/live`, { agent: this.#agentFor(url) })
      const timer = setTimeout(() => {
        resolve(false)
        asking.destroy()
      }, this.#silenceMs).unref()
      asking.on('socket', socket => socket.unref())
      asking.on('response', response => {
        resolve(true)
        response.on('error', () => {}).resume()
      })
      asking.on('error', ({ code }: NodeJS.ErrnoException) => resolve(SIGNS_OF_LIFE.includes(code)))
      asking.on('close', () => clearTimeout(timer))
      asking.end()
    })
  }

  #agentFor(url: string): Agent {
    return url.startsWith('https:') ? this.#secure : this.#plain
  }

  /** Resolves with the id of the broker that is ready at an address; null: none is. It does not keep the process alive. */
  brokerAt(url: string): Promise<string | null> {
    return new Promise(resolve => {
      const asking = this.#request(`${url}/health/ready`, {})
      asking.on('socket', socket => socket.unref())
      // The timeout of a request begins only when it is connected.
      const timer = setTimeout(() => asking.destroy(), CONNECT_MS).unref()
      asking.on('response', ({ statusCode, headers }) => {
        const id = headers[BROKER_HEADER]
        resolve(statusCode === 200 && typeof id === 'string' ? id : null)
        asking.destroy()
      })
      asking.on('error', () => {})
      asking.on('close', () => {
        clearTimeout(timer)
        resolve(null)
      })
      asking.end()
    })
  }

  /** If a NAT has forgotten one idle socket, it has forgotten the others too. */
  #dropIdleSockets(): void {
    for (const agent of [this.#plain, this.#secure])
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
  }

  #sendPlainly(
    { method, url, body, headers, timeoutMs }: Sent,
    pulse: Pulse | null,
    signal?: AbortSignal,
  ): Promise<RestAnswer> {
    const timers: NodeJS.Timeout[] = []
    let endWatch: (() => void) | undefined
    return new Promise<RestAnswer>((resolve, reject) => {
      const agent = this.#agentFor(url)
      const bytes = typeof body === 'string' ? Buffer.from(body) : body
      const type = bytes && { 'content-type': 'application/json', 'content-length': bytes.length }
      const sent = request(url, { method, agent, signal, headers: { ...type, ...headers } }, response => {
        const { socket } = response
        const chunks: Buffer[] = []
        pulse?.heard()
        response.on('data', chunk => {
          chunks.push(chunk)
          moved()
        })
        response.on('error', reject)
        response.on('end', () => {
          const body = bodyIn(Buffer.concat(chunks).toString())
          resolve({ status: response.statusCode!, headers: response.headers, body })
          // A proxy refuses a large body before it has all of it.
          if (!sent.writableEnded) sent.destroy()
          // A balancer of TCP chooses the node for each connection.
          if (response.statusCode !== 503) return
          socket.destroy()
          this.#dropIdleSockets()
        })
      })
      const giveUp = (error: Error): void => {
        reject(error)
        sent.destroy()
      }
      const checkConnection = (): void => {
        if (sent.socket?.connecting)
          giveUp(Object.assign(new Error('no connection in time'), { code: CONNECT_TIMEOUT }))
      }
      if (!sent.reusedSocket) timers.push(setTimeout(checkConnection, Math.min(CONNECT_MS, timeoutMs)))
      const silence = setTimeout(() => {
        if (sent.reusedSocket) this.#dropIdleSockets()
        giveUp(new Error(`silent for ${timeoutMs} ms`))
      }, timeoutMs)
      timers.push(silence)
      const moved = (): void => {
        silence.refresh()
        pulse?.heard()
      }
      endWatch = pulse?.watch(error => {
        this.#dropIdleSockets()
        giveUp(error)
      })
      sent.on('error', reject)
      if (bytes === undefined) sent.end()
      else writeInPieces(sent, bytes, moved)
    }).finally(() => {
      for (const timer of timers) clearTimeout(timer)
      endWatch?.()
    })
  }

  close(): void {
    this.#streams?.close()
    this.#plain.destroy()
    this.#secure.destroy()
  }
}

function writeInPieces(sent: ClientRequest, rest: Buffer, moved: () => void): void {
  if (rest.length <= PIECE_BYTES) return void sent.end(rest)
  sent.write(rest.subarray(0, PIECE_BYTES), error => {
    if (error || sent.destroyed) return
    moved()
    writeInPieces(sent, rest.subarray(PIECE_BYTES), moved)
  })
}

/** True for a 415, and for the refusal of a proxy that is not about size or rate. */
function mayRefuseType({ status, headers }: RestAnswer): boolean {
  if (headers['x-metadata-version'] !== undefined) return status === 415
  return status >= 400 && status < 500 && status !== 413 && status !== 429
}
