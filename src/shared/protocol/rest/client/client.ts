import { type CallOptions, exchange } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { type PartsArgument, type RestRequest, requestOf, type Success } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'

const RETRY_MS = 100

export type ClientOptions = CallOptions & {
  /** Time for which to try. Left out: a call asks one node, and its caller repeats it if the failure says that it may. */
  readonly retry?: {
    readonly forMs: number
    readonly clock: { monotonic(): number; timer(ms: number, callback: () => void): unknown }
  }
  /** Nodes pass writes on to the controller, so only the given addresses are ever asked. */
  readonly prefersForward?: boolean
  /** Puts a failure into the words of the program's users. */
  readonly reword?: (failure: RequestFailed, url: string) => RequestFailed
}

/**
 * Calls routes at any of several nodes. It finds the controller by itself, and outlives a failover: a request is tried at
 * the next node for as long as `RequestFailed.mayRetry` allows. Every method throws {@link RequestFailed}.
 */
export class RestClient {
  readonly #options: ClientOptions
  #urls: readonly string[]

  constructor(urls: readonly string[], options: ClientOptions) {
    this.#urls = [...urls]
    this.#options = options
  }

  async call<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
    return (await this.exchange(requestOf(route, ...parts))).body
  }

  /** Resolves with the whole answer. Every node is asked once, however short the time is. */
  async exchange<R extends Route>(request: RestRequest<R>, forMs?: number): Promise<Success<R>> {
    const { retry } = this.#options
    if (retry === undefined) return this.#attempt(this.#urls[0]!, request)

    const { clock } = retry
    const timeMs = forMs ?? retry.forMs
    for (const end = clock.monotonic() + timeMs; ;) {
      const outcome = await this.#askEach(request)
      if (!(outcome instanceof RequestFailed)) return outcome
      if (clock.monotonic() + RETRY_MS > end)
        throw timeMs === 0
          ? outcome
          : outcome.reworded({ message: `${outcome.message} (tried for ${timeMs} ms)` })
      await new Promise<void>(resolve => clock.timer(RETRY_MS, resolve))
    }
  }

  /** Asks one node, once. Null: the node does not answer, or cannot now. */
  async askOne<R extends Route>(url: string, request: RestRequest<R>): Promise<AnswerOf<R> | null> {
    const outcome = await this.#attempt(url, request).catch(retriable)
    return outcome instanceof RequestFailed ? null : outcome.body
  }

  /** The error of a node that answered counts more than the silence of another one. */
  async #askEach<R extends Route>(request: RestRequest<R>): Promise<Success<R> | RequestFailed> {
    let failure = new RequestFailed('UNREACHABLE', 'no metadata node to ask')
    for (const url of this.#urls) {
      const outcome = await this.#attempt(url, request).catch(retriable)
      if (!(outcome instanceof RequestFailed)) return outcome
      if (outcome.answer !== null || failure.answer === null) failure = outcome
    }
    return failure
  }

  async #attempt<R extends Route>(url: string, request: RestRequest<R>): Promise<Success<R>> {
    const { prefersForward = false, reword, ...options } = this.#options
    const headers = { ...options.headers, ...(prefersForward && { prefer: 'forward' }) }
    try {
      return await exchange({ ...options, url, headers }, request)
    } catch (error) {
      const failure = asFailure(error)
      const hasFailedHere = failure.mayRetry || failure.isOutcomeUnknown
      if (hasFailedHere && this.#urls[0] === url) this.#urls = [...this.#urls.slice(1), url]
      const controller = failure.answer?.headers['x-controller-url']
      if (typeof controller === 'string' && !prefersForward) this.preferred(controller)
      throw reword?.(failure, url) ?? failure
    }
  }

  /** Returns a client for one other node, with the same login. `timeoutMs`: time to wait for one answer. */
  at(url: string, timeoutMs = this.#options.timeoutMs): RestClient {
    return new RestClient([url], { ...this.#options, timeoutMs })
  }

  /** Returns a client for the same nodes that asks them in another way. */
  with(options: Partial<ClientOptions>): RestClient {
    return new RestClient(this.#urls, { ...this.#options, ...options })
  }

  /** The nodes to ask, in this order. */
  get urls(): readonly string[] {
    return this.#urls
  }

  /** Asks this node first from now on. */
  preferred(url: string): void {
    this.#urls = [url, ...this.#urls.filter(other => other !== url)]
  }

  /** Asks these nodes too, after those it knows. */
  alsoAsk(urls: readonly string[]): void {
    this.#urls = [...new Set([...this.#urls, ...urls])]
  }
}

/** For `catch`: returns a failure after which the request may be sent again, and throws any other. */
export function retriable(error: unknown): RequestFailed {
  const failure = asFailure(error)
  if (failure.mayRetry) return failure
  throw failure
}
