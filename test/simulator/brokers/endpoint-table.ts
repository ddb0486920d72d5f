import { DmqError, ERRORS } from 'dmq-wire/base/errors'
import { paramsIn, type Route } from 'dmq-wire/rest/route'
import { THE_CLUSTER } from 'dmq-wire/security/caller'
import { ByteParts, Answer as EndpointAnswer, TextParts } from '../../../src/shared/http/answer.ts'
import { bodyOf, problemOf } from '../../../src/shared/http/problem.ts'
import { validatorFor } from '../../../src/shared/http/validation.ts'
import type { Call, Endpoint } from '../../../src/shared/rest/endpoint.ts'
import { enter } from '../../../src/shared/rest/enter.ts'
import { judge } from '../../../src/shared/rest/rights/judge.ts'
import type { Guard } from '../../../src/shared/rest/rights/key-proof.ts'
import type { Answer, Request } from './wire.ts'

/** The endpoints of a process, without the HTTP server around them. */
export class EndpointTable<Context extends Guard> {
  readonly #endpoints: readonly Endpoint<Context>[]
  readonly #context: Context
  readonly #onBug: (error: unknown) => void

  constructor(endpoints: readonly Endpoint<Context>[], context: Context, onBug: (error: unknown) => void) {
    this.#endpoints = endpoints
    this.#context = context
    this.#onBug = onBug
  }

  /** Never rejects. */
  async answer(request: Request): Promise<Answer> {
    try {
      return await this.#enter(request)
    } catch (error) {
      const problem = problemOf(error)
      if (problem.code === 'INTERNAL') this.#onBug(error)
      return { status: ERRORS[problem.code].status, body: bodyOf(problem) }
    }
  }

  async #enter({ method, path, body, headers = {}, sender }: Request): Promise<Answer> {
    const [pathname = '', search = ''] = path.split('?')
    const paramsOf = (route: Route): Record<string, string> | null =>
      pathname.startsWith(route.prefix) ? paramsIn(route, pathname.slice(route.prefix.length)) : null
    const endpoint = this.#endpoints.find(one => one.method === method && paramsOf(one) !== null)
    if (endpoint === undefined) throw new DmqError('NOT_FOUND', `${method} ${path}`)

    const { schema } = endpoint
    const call: Call = {
      caller: THE_CLUSTER,
      sender,
      params: checked(schema.params, paramsOf(endpoint), 'params'),
      query: checked(schema.querystring, Object.fromEntries(new URLSearchParams(search)), 'querystring'),
      body: checked(
        schema.body,
        typeof body === 'string' && endpoint.bodyType === undefined ? (JSON.parse(body) as unknown) : body,
        'body',
      ),
      operation: `${method} ${endpoint.path}`,
      method,
      url: path,
      headers,
      rawBody: body as string | undefined,
      setHeader() {},
    }
    const context = this.#context
    judge(context.security, endpoint, call)
    const returned = await enter(endpoint, context, call)
    return returned instanceof EndpointAnswer
      ? { status: returned.status, body: await received(returned.body) }
      : { status: 200, body: await received(returned) }
  }
}

/** Returns the body as the caller receives it: without what JSON cannot carry, and with nothing shared. Bytes come as a list of chunks. */
async function received(body: unknown): Promise<unknown> {
  if (body === undefined) return null
  if (body instanceof TextParts) return JSON.parse([...body.texts].join('')) as unknown
  if (body instanceof ByteParts) return Array.fromAsync(body.make(new AbortController().signal))
  return JSON.parse(JSON.stringify(body)) as unknown
}

function checked(schema: object | undefined, given: unknown, part: string): unknown {
  if (schema === undefined || Buffer.isBuffer(given)) return given
  const verdict = validatorFor(schema, part)(given)
  if (verdict !== true) throw verdict.error
  return given
}
