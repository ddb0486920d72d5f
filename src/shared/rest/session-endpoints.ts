import { DmqError, ERRORS } from 'dmq-wire/base/errors'
import { THE_CLUSTER } from 'dmq-wire/security/caller'
import { bodyOf, type Problem, problemOf } from '../http/problem.ts'
import { validatorFor } from '../http/validation.ts'
import type { Call, Endpoint } from './endpoint.ts'

type Check = ReturnType<typeof validatorFor>

export type SessionOptions = {
  /** Called for errors that are bugs of ours. */
  readonly onBug: (error: unknown, name: string) => void
  /** Adds what the other side needs to know besides the error, such as where the controller is. */
  readonly onProblem?: (problem: Problem) => Problem
}

/** Requests between nodes on a session: endpoints of the REST contract, under their names, with the same checks and answers. */
export class SessionEndpoints<Context> {
  readonly #context: Context
  readonly #endpoints = new Map<string, { readonly endpoint: Endpoint<Context>; readonly check: Check }>()
  readonly #options: SessionOptions

  constructor(endpoints: readonly Endpoint<Context>[], context: Context, options: SessionOptions) {
    this.#context = context
    this.#options = options
    for (const endpoint of endpoints)
      this.#endpoints.set(endpoint.name, { endpoint, check: validatorFor(endpoint.schema.body!, 'body') })
  }

  /** Never throws. `brokerId`: the broker on the other side, which must not speak for another one; null: the controller. */
  async answer(
    name: string,
    body: unknown,
    brokerId: number | null,
  ): Promise<{ status: number; body: unknown }> {
    try {
      return { status: 200, body: await this.#enter(name, body, brokerId) }
    } catch (error) {
      const problem = problemOf(error)
      if (problem.code === 'INTERNAL') this.#options.onBug(error, name)
      const final = this.#options.onProblem?.(problem) ?? problem
      return { status: ERRORS[final.code].status, body: bodyOf(final) }
    }
  }

  #enter(name: string, body: unknown, brokerId: number | null): unknown {
    const known = this.#endpoints.get(name)
    if (known === undefined)
      throw new DmqError('NOT_FOUND', `${JSON.stringify(name.slice(0, 100))}: no such request on a session`)
    const verdict = known.check(body)
    if (verdict !== true) throw verdict.error
    if (brokerId !== null) assertSpeaker(body as object, brokerId)
    // The node that opened the session has proved the cluster key.
    return known.endpoint.handle(this.#context, callOf(known.endpoint, body))
  }
}

/** Makes the call of a request. A session knows no paths: their parameters are in the body. */
function callOf({ method, path }: Endpoint<never>, body: unknown): Call {
  const operation = `${method} ${path}`
  return {
    caller: THE_CLUSTER,
    operation,
    method,
    url: path,
    params: body,
    query: {},
    body,
    headers: {},
    setHeader() {},
  }
}

/** Bodies name their sender in one of these fields. */
const SENDERS = ['brokerId', 'nodeId', 'serviceId'] as const

function assertSpeaker(body: Partial<Record<string, unknown>>, brokerId: number): void {
  for (const field of SENDERS) {
    const named = body[field]
    if (named !== undefined && named !== brokerId)
      throw new DmqError('INVALID_REQUEST', `the session is of broker ${brokerId}, ${field} is ${named}`)
  }
}
