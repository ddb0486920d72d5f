import { bodyIn } from 'dmq-wire/base/body-text'
import { exchange, type NodeOptions, type Sent, sentOf } from 'dmq-wire/rest/client/call'
import { RequestFailed, refused } from 'dmq-wire/rest/client/request-failed'
import type { QueueParams } from 'dmq-wire/rest/job-schemas'
import type { Parts } from 'dmq-wire/rest/request'
import { type PartsArgument, type RestAnswer, type RestRequest, requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, QueryOf, Route } from 'dmq-wire/rest/route'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { isGiven } from '../text/given.ts'

/** The node serves the console beside its API, whatever prefix a proxy puts before both. */
export const ROOT = new URL('..', location.href.split('#')[0])
export const API = new URL(`.${routes.logIn.prefix}`, ROOT)
const PATIENCE_MS = 30_000

/** With this header, the node passes a change on to the controller. */
export const FORWARD = { prefer: 'forward' }

type Options = {
  readonly signal?: AbortSignal | undefined
  readonly headers?: Readonly<Record<string, string>>
}

let authorization: string | null = null

/** Sends this with every request from now on; null: only the cookie. */
export function authorizeWith(header: string | null): void {
  authorization = header
}

export function read<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
  return send(requestOf(route, ...parts))
}

/** Sends a change, which this node passes on to the controller. */
export function write<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
  return send(requestOf(route, ...parts), { headers: FORWARD })
}

/** Asks the node that has served the page, once. Throws {@link RequestFailed}. */
export async function send<R extends Route>(
  request: RestRequest<R>,
  options: Options = {},
): Promise<AnswerOf<R>> {
  try {
    return (await exchange(nodeWith(options), request)).body
  } catch (error) {
    throw apiErrorOf(error)
  }
}

/** The same with the whole answer, and with all that its failure tells. */
export function ask(request: RestRequest): Promise<RestAnswer> {
  return exchange(nodeWith({}), request)
}

/** Resolves when an answer of success begins. Throws {@link RequestFailed}, unless the request is aborted. */
export async function open(request: RestRequest, signal?: AbortSignal): Promise<Response> {
  const response = await fetched(sentOf(nodeWith({}), request), signal).catch(error => {
    throw signal?.aborted ? error : apiErrorOf(error)
  })
  if (response.ok) return response
  throw refused(request, await answerOf(response))
}

function nodeWith({ signal, headers }: Options): NodeOptions {
  return {
    url: ROOT.href.slice(0, -1),
    http: { send: async sent => answerOf(await fetched(sent, signal)) },
    timeoutMs: PATIENCE_MS,
    headers: { ...(authorization !== null && { authorization }), ...headers },
  }
}

function fetched(
  { method, url, body, headers, timeoutMs }: Sent,
  signal = AbortSignal.timeout(timeoutMs),
): Promise<Response> {
  const type = body === undefined ? {} : { 'content-type': 'application/json' }
  return fetch(url, {
    method,
    body: body?.toString() ?? null,
    headers: { ...type, ...headers },
    cache: 'no-store',
    signal,
  })
}

async function answerOf(response: Response): Promise<RestAnswer> {
  return {
    status: response.status,
    headers: Object.fromEntries(response.headers),
    body: bodyIn(await response.text()),
  }
}

/** A browser does not tell why a request has failed, so all that has no answer reads alike. */
export function apiErrorOf(error: unknown): RequestFailed {
  return error instanceof RequestFailed && error.cause === undefined
    ? error
    : new RequestFailed('NO_ANSWER', 'this node does not answer')
}

/** Yields the lines of an answer as they arrive, those of one piece together. */
export async function* linesOf({ body }: Response): AsyncGenerator<string[]> {
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = piece.value.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    if (lines.length > 0) yield lines.filter(line => line !== '')
  }
}

/** Names a group in the query, where a proxy changes none of its characters. */
export function ofGroup(name: string): { params: { groupId: string }; query: { name: string } } {
  return { params: { groupId: '-' }, query: { name } }
}

/** Does the same for a user. */
export function ofUser(name: string): { params: { user: string }; query: { name: string } } {
  return { params: { user: '-' }, query: { name } }
}

export type AsTyped<Fields> = { readonly [Name in keyof Fields]?: unknown }

/** For values that a person has typed. Their names are checked here, and the node says what is wrong with the values. */
export function asTyped<Fields>(fields: AsTyped<Fields>): Fields {
  return fields as Fields
}

/** Returns a request whose query has such values. What is empty is left out. */
export function typedRequest<R extends Route>(
  route: R,
  { query, ...parts }: Omit<Parts<R>, 'query'> & { readonly query: AsTyped<QueryOf<R>> },
): RestRequest<R> {
  const given = Object.entries(query).filter(isGiven)
  return requestOf(
    route,
    ...([{ ...parts, query: Object.fromEntries(given) }] as unknown as PartsArgument<R>),
  )
}

/** Does the same for a route that has the name of a queue in its path. */
export function queueRequest<R extends Route & { readonly schema: { readonly params: typeof QueueParams } }>(
  route: R,
  queue: string,
  typed: AsTyped<QueryOf<R>>,
): RestRequest<R> {
  const { params, query } = ofGroup(queue)
  return typedRequest<Route>(route, { params, query: { ...query, ...typed } } as never) as RestRequest<R>
}
