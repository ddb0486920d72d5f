import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { PartsArgument } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { HttpClient } from '../../../shared/io/http-client.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { withAdvice } from '../cluster-client.ts'
import type { Session } from '../session.ts'

/** Time for a node to answer at first. It doubles with each round in which none does. */
const LOOK_MS = 1_000
const RETRY_MS = 100

/**
 * Takes the storage nodes in turns: each of them serves the records of all partitions. They do so without the quorum,
 * and so does this. If no metadata node answers, it goes by the addresses that it knows.
 */
export class StorageNodes {
  readonly #session: Session
  #known: readonly string[]
  #last: string | null = null

  constructor(session: Session) {
    this.#session = session
    this.#known = session.storageUrls
  }

  /** Resolves with the URL of a node that answers: the one after the last, if that does. */
  async next(): Promise<string> {
    const { timeoutMs } = this.#session
    const end = performance.now() + timeoutMs
    for (let lookMs = LOOK_MS; ; lookMs *= 2) {
      const http = new HttpClient(this.#session.credentials.http)
      const ms = Math.max(LOOK_MS, Math.min(lookMs, end - performance.now()))
      const found = await this.#look(http, ms).finally(() => http.close())
      if (typeof found === 'string') return found
      if (performance.now() >= end)
        throw new RequestFailed('UNREACHABLE', `${found.why} (tried for ${timeoutMs} ms)`)
      await pause(RETRY_MS)
    }
  }

  /** Asks all nodes at once, so that silent ones cost their time only once. */
  async #look(http: HttpClient, timeoutMs: number): Promise<string | { readonly why: string }> {
    let refusal: RequestFailed | undefined
    const ask = <R extends Route>(url: string, route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> =>
      callNode({ http, url, timeoutMs }, route, ...parts).catch(error => {
        const failure = asFailure(error)
        if (failure.answer === null) throw failure
        const { status } = failure.answer
        if (status === 308 || status === 401 || status === 403) refusal ??= withAdvice(failure, url)
        throw new Error(`${url} answered ${status}`)
      })

    const asked = this.#session.client.urls.map(url => ask(url, routes.listBrokers))
    const told = await Promise.any(asked).catch((error: AggregateError) => messageOf(error.errors[0]))
    if (typeof told !== 'string')
      this.#known = told.brokers
        .filter(({ status }) => status === 'ONLINE' || status === 'DRAINING')
        .map(({ host, port }) => httpUrl(host, port))

    const first = this.#known.indexOf(this.#last ?? '') + 1
    const urls = [...this.#known.slice(first), ...this.#known.slice(0, first)]
    const answers = urls.map(url =>
      ask(url, routes.storageStatus, { query: { partitions: false } }).then(() => null, messageOf),
    )
    for (const [i, url] of urls.entries()) {
      if ((await answers[i]) !== null) continue
      this.#last = url
      return url
    }

    if (refusal !== undefined) throw refusal
    if (typeof told === 'string')
      return { why: `${told}. Without metadata nodes, name a storage node with -b` }
    return {
      why:
        (await answers[0]) ??
        `none of ${told.brokers.length} storage nodes is ONLINE; dmq broker list tells why`,
    }
  }
}
