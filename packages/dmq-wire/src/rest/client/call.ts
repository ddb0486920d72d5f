// One attempt at one node. `RestClient` adds failover to it.

import {
  type PartsArgument,
  type RestAnswer,
  type RestRequest,
  requestOf,
  type Success,
  targetOf,
} from '../request.ts'
import type { AnswerOf, Method, Route } from '../route.ts'
import { refused, unanswered } from './request-failed.ts'

type HeaderFields = Readonly<Record<string, string>>

export type Sent = {
  readonly method: Method
  readonly url: string
  readonly body?: string | Buffer
  readonly headers?: HeaderFields
  readonly timeoutMs: number
  readonly onBehalfOf?: string
  readonly routeName?: string
}

/** Carries requests: HTTP of Node or of a browser, or the simulator's wire. It throws if no answer comes. */
export type Transport = { send(request: Sent): Promise<RestAnswer> }

/** How nodes are asked, and as whom. */
export type CallOptions = {
  readonly http: Transport
  /** Time to wait for one answer. */
  readonly timeoutMs: number
  readonly headers?: HeaderFields
  /** Returns the `Authorization` header that proves the cluster key. */
  readonly prove?: ((request: { method: Method; path: string; body: string | Buffer }) => string) | undefined
  /** The caller whose request this node passes on. */
  readonly onBehalfOf?: object | undefined
}

export type NodeOptions = CallOptions & { readonly url: string }

/** Calls a route at one node, once. Throws `RequestFailed`. */
export async function callNode<R extends Route>(
  node: NodeOptions,
  route: R,
  ...parts: PartsArgument<R>
): Promise<AnswerOf<R>> {
  return (await exchange(node, requestOf(route, ...parts))).body
}

/** Does the same, for callers that need the status or the headers. */
export async function exchange<R extends Route>(
  node: NodeOptions,
  request: RestRequest<R>,
): Promise<Success<R>> {
  let answer: RestAnswer
  try {
    answer = await node.http.send(sentOf(node, request))
  } catch (error) {
    throw unanswered(request, node.url, error)
  }
  return successOf(request, answer)
}

/** Gives an answer the type of its route. One that came on a session has no headers. Throws `RequestFailed` if it is no success. */
export function successOf<R extends Route>(
  request: RestRequest<R>,
  { status, body, headers = {} }: Omit<RestAnswer, 'headers'> & Partial<RestAnswer>,
): Success<R> {
  if (status >= 300) throw refused(request, { status, headers, body })
  return { status, headers, body: body as AnswerOf<R> }
}

/** Returns what a transport sends for a request. */
export function sentOf(
  { url, timeoutMs, headers, prove, onBehalfOf }: NodeOptions,
  request: RestRequest,
): Sent {
  const { route, body } = request
  const { method, bodyType } = route
  const path = targetOf(request)
  return {
    method,
    url: `${url}${path}`,
    timeoutMs,
    routeName: route.name,
    headers: {
      ...headers,
      ...request.headers,
      ...(bodyType !== undefined && { 'content-type': bodyType }),
      ...(prove && { authorization: prove({ method, path, body: body ?? '' }) }),
    },
    ...(body !== undefined && { body }),
    ...(onBehalfOf && { onBehalfOf: JSON.stringify(onBehalfOf) }),
  }
}

/** Returns the version of the metadata that the node had when it answered. */
export function versionIn({ headers }: RestAnswer): number {
  return Number(headers['x-metadata-version'] ?? 0)
}
