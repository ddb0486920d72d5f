import { setTimeout as pause } from 'node:timers/promises'
import { isUntrusted, networkErrorText, speaksNoTls } from 'dmq-wire/base/network-errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { exchange, type Sent } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { PREFER_PARTIAL } from 'dmq-wire/rest/job-limits'
import { type RestAnswer, type RestRequest, requestOf, type Success } from 'dmq-wire/rest/request'
import type { Route } from 'dmq-wire/rest/route'
import * as routes from 'dmq-wire/rest/routes'
import { urlsOf } from './addresses.ts'
import { checked } from './checks.ts'
import { QueueError, textOf } from './errors.ts'
import { LeaderRoutes } from './leader-routes.ts'
import { type Login, loginOf } from './login.ts'
import { type Call, Transport } from './transport.ts'
import type { ConnectOptions } from './types.ts'

/** A node that is silent for this long counts as gone. One that lacks a leader says so after 5 s. */
export const ANSWER_MS = 10_000
export const ANSWER_MS_MIN = 1_000
const TIMEOUT_MS = 30_000
/** Pings tell sooner: after this, or after a tenth of a longer timeout. */
const SILENCE_MS = 3_000
/** A node that refuses only after this long has waited for a leader. Its shortest wait, that of a write with a ticket, is 2 s. */
const WAITED_MS = 1_500
/** A silent node is fenced within this time, and then the others have leaders again. */
const FENCE_MS = 15_000
const AS_CA = 'as tls.ca (for dmq-bullmq/register, as DMQ_CA_FILE)'
const PAUSE_MS = { first: 25, max: 500 }

/** `onSend`: called when the request is about to leave, which may be long after a token was asked for. */
type Attempt = {
  readonly answerMs?: number
  readonly signal?: AbortSignal | undefined
  readonly onSend?: () => void
}

export type Ask = <R extends Route>(request: RestRequest<R>) => Promise<Success<R>>

/** The storage nodes of a connection. Requests go to one of them until it fails, and then to the next. Those for a queue go to its leader, if that is one of them. */
export class Nodes {
  /** How long a call of the user goes on trying. */
  readonly timeoutMs: number
  /** How long such a call waits for a silent node: time must be left to ask others. */
  readonly answerMs: number
  readonly #transport: Transport
  readonly #login: Login
  readonly #given: readonly string[]
  /** The first one is asked. A given address stays in the list even if it is a metadata node: it may name new nodes later. */
  #urls: readonly string[]
  /** Addresses that have served a storage node's route, or that a metadata node has named. */
  readonly #storageUrls = new Set<string>()
  /** The addresses whose last request got no answer, each with what became of it. */
  readonly #unanswered = new Map<string, string>()
  readonly #leaders = new LeaderRoutes({
    urls: () => this.#urls,
    brokerAt: url => this.#transport.brokerAt(url),
  })
  #hasAnswered = false
  readonly #failsAtOnce: boolean
  /** The last time that a node lacked a leader, and was not left for it. `silent`: the others, until they respond to a ping. */
  #doubt: { readonly url: string; readonly at: number; readonly silent: ReadonlySet<string> } | null = null

  /** `failsAtOnce`: a call does not wait for a cluster of which no node can be reached. */
  constructor(options: ConnectOptions, failsAtOnce = false) {
    this.#failsAtOnce = failsAtOnce
    this.timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.answerMs = Math.round(Math.min(ANSWER_MS, Math.max(ANSWER_MS_MIN, this.timeoutMs / 3)))
    this.#given = urlsOf(options)
    this.#login = loginOf(options, this.#given, this.timeoutMs)
    const silenceMs = Math.min(TIMEOUT_MS, Math.max(SILENCE_MS, Math.round(this.timeoutMs / 10)))
    this.#transport = new Transport(checked('tls', options.tls ?? {}), options.stream ?? true, silenceMs)
    // Processes with one configuration spread over the nodes.
    const first = Math.floor(Math.random() * this.#given.length)
    this.#urls = [...this.#given.slice(first), ...this.#given.slice(0, first)]
  }

  /** Returns the address that gets this request now. */
  urlFor(request: RestRequest): string {
    return this.#leaders.urlFor(request) ?? this.#urls[0]!
  }

  /** Sends a request to one node. Throws `RequestFailed`, or a `QueueError` if there is no token. */
  async ask<R extends Route>(request: RestRequest<R>, attempt: Attempt = {}): Promise<Success<R>> {
    const url = this.urlFor(request)
    try {
      const answer = await this.#exchange(url, request, attempt)
      this.#leaders.heard(url, request, answer)
      this.#storageUrls.add(url)
      return answer
    } catch (error) {
      const failure = asFailure(error)
      if (failure.code === 'NOT_FOUND' && (await this.#learnFrom(url, attempt)))
        return this.ask(request, attempt)
      throw failure
    }
  }

  /** Sends a request that has outcomes of jobs. No page of a proxy may be taken for their confirmation. */
  async askAboutJobs<
    R extends typeof routes.receiveJobs | typeof routes.receiveInOrder | typeof routes.acknowledgeJobs,
  >(request: RestRequest<R>, attempt: Attempt): Promise<Success<R>> {
    const url = this.urlFor(request)
    const answer = await this.ask({ ...request, headers: PREFER_PARTIAL }, attempt)
    const { lost, queues } = (answer.body ?? {}) as { lost?: unknown; queues?: unknown }
    if (Array.isArray(lost ?? queues)) return answer
    this.moveOn(url)
    const message = `${url} answered ${answer.status}, and not as a node of DMQ does`
    throw new RequestFailed(`HTTP_${answer.status}`, message, undefined, {
      mayRetry: true,
      isOutcomeUnknown: true,
    })
  }

  /**
   * Repeats each request of a call for as long as the rule of retries and {@link timeoutMs} allow. Throws a `QueueError`.
   * `countLost` returns how many of its requests have ended without a known outcome so far.
   */
  async retry<T>(
    call: (ask: Ask, countLost: () => number) => Promise<T>,
    answerMs = this.answerMs,
    signal?: AbortSignal,
    passingCode = 'LEADER_NOT_AVAILABLE',
  ): Promise<T> {
    const began = performance.now()
    const leftMs = (): number => Math.ceil(began + this.timeoutMs - performance.now())
    let lost = 0
    const ask: Ask = async request => {
      for (let failures = 1; ; failures++) {
        try {
          return await this.ask(request, { answerMs: Math.max(1, Math.min(answerMs, leftMs())), signal })
        } catch (error) {
          if (error instanceof RequestFailed && error.isOutcomeUnknown) lost += 1
          // A search of a topic is refused while one of its partitions waits for a new leader.
          const mayPass =
            mayRetry(error) || ['LEADER_NOT_AVAILABLE', passingCode].includes((error as RequestFailed).code)
          if (!mayPass || signal?.aborted || this.pauseMs(failures, error) >= leftMs()) throw error
          if (this.givesUp(failures)) throw error
          await this.pauseAfter(failures, error, signal)
        }
      }
    }
    try {
      return await call(ask, () => lost)
    } catch (error) {
      throw queueErrorOf(this.withAllTried(error, began), lost > 0)
    }
  }

  /** If the last of many attempts got no answer, adds what became of the other addresses. `began`: by `performance.now()`. */
  withAllTried(error: unknown, began: number): unknown {
    if (!(error instanceof RequestFailed && error.mayRetry && error.cause !== undefined)) return error
    const all = new Set([error.message, ...this.#unanswered.values()])
    const advice = this.#hasAnswered
      ? '. A node has answered before: see whether the cluster runs, with dmq explain, and the network to it'
      : `. No node has answered yet: DMQ must run, and urls must be its REST addresses, such as 'http://localhost:9091' after npm start`
    const message = `${[...all].join('; ')}; tried for ${Math.round(performance.now() - began)} ms${advice}`
    return error.reworded({ message })
  }

  /** Returns the failure of a call whose time ends before its first request does. */
  silence(): RequestFailed {
    const message = `no answer from ${this.#urls[0]} within timeoutMs`
    return new RequestFailed('UNREACHABLE', message, undefined, { mayRetry: true, cause: new Error(message) })
  }

  givesUp(failures: number): boolean {
    return (
      this.#failsAtOnce && this.hasTriedAll(failures) && this.#urls.every(url => this.#unanswered.has(url))
    )
  }

  hasTriedAll(failures: number): boolean {
    return failures >= this.#urls.length
  }

  async pauseAfter(failures: number, error: unknown, signal?: AbortSignal): Promise<void> {
    await pause(this.pauseMs(failures, error), null, { signal }).catch(() => {})
  }

  /** The wait before a repeat: none while there are nodes that were not tried, and as long as a quota demands. */
  pauseMs(failures: number, error: unknown): number {
    const asked = error instanceof RequestFailed ? Number(error.answer?.headers['retry-after']) : 0
    const isQuota = error instanceof RequestFailed && error.answer?.status === 429 && asked > 0
    const rounds = Math.floor(failures / this.#urls.length)
    const usual = rounds === 0 ? 0 : Math.min(PAUSE_MS.max, PAUSE_MS.first * rounds)
    return isQuota ? Math.min(1_000 * asked, this.timeoutMs) : usual
  }

  /** Turns to the next node, though the last one has answered. */
  moveOn(url: string): void {
    this.#leaders.forget(url)
    if (this.#urls[0] === url) this.#urls = [...this.#urls.slice(1), url]
  }

  /**
   * Notes that a node has waited in vain for a leader. The first time it is kept: that leader has probably fallen silent, and may be
   * the next in the list. Later it is left only for one that has responded since. `askedAt`: by `performance.now()`; requests that waited side by side count once.
   */
  lackedLeader(askedAt: number, url: string): void {
    const now = performance.now()
    const before = this.#doubt
    const isAgain = before?.url === url && now - before.at < FENCE_MS
    if (now - askedAt < WAITED_MS || (isAgain && askedAt >= before.at)) {
      this.moveOn(url)
      if (before !== null && now - before.at < FENCE_MS)
        for (const next of this.#urls) if (before.silent.has(next)) this.moveOn(next)
    } else if (!isAgain) this.#doubt = { url, at: now, silent: this.#pingOthers(url) }
  }

  #pingOthers(url: string): ReadonlySet<string> {
    const silent = new Set(this.#urls.filter(other => other !== url))
    for (const other of silent)
      void this.#transport.ping(other).then(isThere => isThere && silent.delete(other))
    return silent
  }

  async #exchange<R extends Route>(
    url: string,
    request: RestRequest<R>,
    { answerMs = ANSWER_MS, signal, onSend }: Attempt,
  ): Promise<Success<R>> {
    const http = { send: (sent: Sent) => this.#send({ node: url, request, sent }, signal) }
    const headers = await this.#login(url)
    onSend?.()
    const askedAt = performance.now()
    try {
      return await exchange({ http, url, headers, timeoutMs: answerMs }, request)
    } catch (error) {
      const failure = withAdvice(asFailure(error), url)
      if (signal?.aborted) throw failure
      // An address that refuses where the others serve must not keep its calls.
      if (failure.answer?.status === 404 || failure.code.startsWith('HTTP_')) this.#leaders.forget(url)
      if (failure.answer === null) this.#unanswered.set(url, failure.message)
      if (failure.answer === null || failure.details?.isCutOff === true) this.moveOn(url)
      else if (failure.answer.status >= 500) this.lackedLeader(askedAt, url)
      throw failure
    }
  }

  async #send(call: Call, signal: AbortSignal | undefined): Promise<RestAnswer> {
    const answer = await this.#transport.send(call, signal)
    this.#unanswered.delete(call.node)
    this.#hasAnswered = true
    return answer
  }

  /** Takes the storage nodes that a metadata node names. Returns false if the address is no metadata node. */
  async #learnFrom(url: string, attempt: Attempt): Promise<boolean> {
    if (this.#storageUrls.has(url)) return false
    const answer = await this.#exchange(url, requestOf(routes.listBrokers), attempt).catch(asFailure)
    if (answer instanceof RequestFailed) {
      if (answer.code === 'NOT_FOUND') return false
      // The request itself was not carried out.
      throw new RequestFailed(answer.code, answer.message, answer.details, { mayRetry: answer.mayRetry })
    }

    const named = answer.body.brokers
      .filter(({ status }) => status === 'ONLINE' || status === 'DRAINING')
      .map(({ host, port }) => httpUrl(host, port).replace('http:', new URL(url).protocol))
    if (named.length === 0) {
      this.moveOn(url)
      const message = `${url} is a metadata node, and none of its storage nodes is ONLINE; dmq broker list tells why`
      throw new RequestFailed('UNREACHABLE', message, undefined, { mayRetry: true })
    }
    for (const one of named) this.#storageUrls.add(one)
    const first = Math.floor(Math.random() * named.length)
    this.#urls = [...new Set([...named.slice(first), ...named, ...this.#given])]
    return true
  }

  close(): void {
    this.#transport.close()
  }
}

export function mayRetry(error: unknown): boolean {
  return error instanceof RequestFailed && error.mayRetry
}

export function queueErrorOf(error: unknown, mayBeStored = false): QueueError {
  const code = error instanceof RequestFailed || error instanceof QueueError ? error.code : 'INTERNAL'
  return new QueueError(code, textOf(error), { mayBeStored, cause: (error as Error).cause })
}

function withAdvice(failure: RequestFailed, url: string): RequestFailed {
  const advice = adviceFor(failure, url)
  return advice === null ? failure : failure.reworded({ message: advice })
}

function adviceFor({ cause, code, message, answer }: RequestFailed, url: string): string | null {
  if (isUntrusted(cause))
    return `the certificate of ${url} is not trusted (${networkErrorText(cause)}). Give the cluster's ca.crt ${AS_CA}, and a host that the certificate names`
  if (speaksNoTls(cause)) return `${url} speaks no TLS; write http://, or start that node with --tls-dir`
  if (answer?.status === 401)
    return `${message} (connect takes user and password, or token; dmq-bullmq/register reads DMQ_USER and DMQ_PASSWORD, or DMQ_TOKEN)`
  if (answer?.status === 308 || code === 'TLS_REQUIRED')
    return `${url} wants TLS; write https://, and give the cluster's ca.crt ${AS_CA}`
  if (code === 'NOT_FOUND' && new URL(url).pathname !== '/')
    return `${url} has no such endpoint; leave its path out`
  if (code === 'NOT_FOUND')
    return `${message}. If ${url} is a node of an earlier release, this call needs its upgrade`
  if (answer === null && /socket hang up/.test(message))
    return `${message}. If that is the port for Kafka's clients, give the one for REST`
  if (code === 'HTTP_413')
    return `a proxy at ${url} has refused the request as too large. Raise its limit (client_max_body_size in nginx), or send less`
  if (code.startsWith('HTTP_')) return `${url} ${message}, and not as a node of DMQ does`
  return null
}
