import type { ErrorCode } from 'dmq-wire/base/errors'
import type { Transport } from 'dmq-wire/rest/client/call'
import { exchange, versionIn } from 'dmq-wire/rest/client/call'
import { asFailure, reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import type { Caller } from 'dmq-wire/security/caller'
import { assert } from '../../shared/base/assert.ts'
import { CHANGES_TOGETHER_MAX } from '../../shared/protocol/rest/change-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'

/** Limit for the changes under way. One request of a client can ask for many more, and each would wait in memory for its timeout. */
export const CHANGES_MAX = 5_000
/** Characters of the changes that go together. Even at three bytes each they fit into a request. */
const TOGETHER_CHARACTERS = 300_000
/** What the list of changes adds to each, at most. */
const FRAME_CHARACTERS = 40
/** The controller waits no longer for a commit. */
const COMMIT_MS_MAX = 60_000

export type PassedOnRoute = Route & { readonly mayBePassedOn: true }

export type ChangeRequest<R extends PassedOnRoute = PassedOnRoute> = RestRequest<R> & {
  /** The controller judges the change as one of this caller. Left out: this node wants it. */
  readonly caller?: Caller
}

/** `failure` null: the change is done, and every node with this version of the metadata knows it. `body`: the body of the answer; a change that may be batched has none. */
export type Changed<Body = unknown> = {
  readonly failure: { readonly code: string; readonly message: string } | null
  readonly version: number
  readonly body?: Body
}

type Waiting = {
  readonly request: ChangeRequest
  readonly timeoutMs: number
  readonly resolve: (changed: Changed | Promise<Changed>) => void
}

/** Passes on the changes that clients of this node want. Those that are asked for at the same moment go to the controller in one request. */
export class ClientChanges {
  readonly #http: Transport
  readonly #url: () => string | null
  #waiting: Waiting[] = []
  #underWay = 0

  /** `url` returns that of the controller; null: none is known. */
  constructor(http: Transport, url: () => string | null) {
    this.#http = http
    this.#url = url
  }

  /** Never rejects. */
  async make<R extends PassedOnRoute>(
    request: ChangeRequest<R>,
    timeoutMs: number,
  ): Promise<Changed<AnswerOf<R>>> {
    if (this.#underWay >= CHANGES_MAX)
      return failed('OVERLOADED', `${CHANGES_MAX} changes wait for the controller; ask again`)
    this.#underWay += 1
    try {
      if (!request.route.mayBeBatched) return await this.#send(request, timeoutMs)
      if (this.#waiting.length === 0) queueMicrotask(() => this.#sendWaiting())
      const { failure, version } = await new Promise<Changed>(resolve =>
        this.#waiting.push({ request, timeoutMs, resolve }),
      )
      return { failure, version }
    } finally {
      this.#underWay -= 1
    }
  }

  #sendWaiting(): void {
    const byCaller = Map.groupBy(this.#waiting.splice(0), ({ request }) => JSON.stringify(request.caller))
    for (const waiting of byCaller.values()) this.#sendOfOneCaller(waiting)
  }

  #sendOfOneCaller(waiting: readonly Waiting[]): void {
    let some: Waiting[] = []
    let characters = 0
    for (const one of waiting) {
      const length = one.request.path.length + (one.request.body?.length ?? 0) + FRAME_CHARACTERS
      if (some.length === CHANGES_TOGETHER_MAX || characters + length > TOGETHER_CHARACTERS) {
        void this.#sendTogether(some)
        ;[some, characters] = [[], 0]
      }
      some.push(one)
      characters += length
    }
    void this.#sendTogether(some)
  }

  async #sendTogether(some: readonly Waiting[]): Promise<void> {
    const timeoutMs = Math.max(...some.map(one => one.timeoutMs))
    const answer =
      some.length < 2 ? null : await this.#send(batchOf(some.map(({ request }) => request)), timeoutMs)
    // One change that is malformed must not fail the others.
    const goesAlone = answer === null || answer.failure?.code === 'INVALID_REQUEST'
    for (const [i, { request, timeoutMs, resolve }] of some.entries()) {
      if (goesAlone) resolve(this.#send(request, timeoutMs))
      else
        resolve({
          version: answer.version,
          failure: answer.failure ?? answer.body!.failures[i]!,
        })
    }
  }

  async #send<R extends PassedOnRoute>(
    request: ChangeRequest<R>,
    timeoutMs: number,
  ): Promise<Changed<AnswerOf<R>>> {
    const url = this.#url()
    if (url === null) return failed('NO_CONTROLLER', 'no controller is known')
    const node = { http: this.#http, url, timeoutMs: Math.ceil(timeoutMs), onBehalfOf: request.caller }
    try {
      const answer = await exchange(node, withTimeout(request, timeoutMs))
      return { failure: null, version: versionIn(answer), body: answer.body }
    } catch (error) {
      const { answer, code, message, isOutcomeUnknown } = asFailure(error)
      if (answer !== null) return { failure: { code, message }, version: versionIn(answer) }
      return failed(isOutcomeUnknown ? 'COMMIT_TIMEOUT' : 'NO_CONTROLLER', reasonOf(error))
    }
  }
}

/** All requests are of one caller. */
function batchOf(requests: readonly ChangeRequest[]): ChangeRequest<typeof routes.makeChanges> {
  const changes = requests.map(({ route: { method }, path, body }) => {
    assert(method !== 'GET' && method !== 'PUT', 'only changes of the metadata are batched')
    return { method, path, body: body && JSON.parse(`${body}`) }
  })
  const { caller } = requests[0]!
  return { ...requestOf(routes.makeChanges, { body: { changes } }), ...(caller && { caller }) }
}

/** Lets the controller wait for the commit as long as the client does. */
function withTimeout<R extends Route>(request: RestRequest<R>, timeoutMs: number): RestRequest<R> {
  const { route, path } = request
  if (route.method === 'GET') return request
  const ms = Math.ceil(Math.min(timeoutMs, COMMIT_MS_MAX))
  return { ...request, path: `${path}${path.includes('?') ? '&' : '?'}timeoutMs=${ms}` }
}

export function failed(code: ErrorCode, message: string): Changed<never> {
  return { failure: { code, message }, version: 0 }
}
