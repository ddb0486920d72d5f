import { DmqError, messageOf } from 'dmq-wire/base/errors'
import { neverSent } from 'dmq-wire/base/network-errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { fitsPath } from 'dmq-wire/rest/request'
import type { Route } from 'dmq-wire/rest/route'
import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call, Endpoint } from '../../../shared/rest/endpoint.ts'
import type { MonitorContext } from '../context.ts'
import { untilFenced } from '../topics/records.ts'

/** More than a storage node waits for the leader of the registry, to read and then to write. */
const TIMEOUT_MS = 40_000
const BROKERS_TRIED = 3

/**
 * The schema registry at a metadata node, for those who reach only that: the console and the command line. A storage node does the
 * work for the same caller, and writes the audit log. The root belongs to the console here.
 */
export const REGISTRY: readonly Endpoint<MonitorContext>[] = Object.values<Route>(routes)
  .filter(route => route.isOfRegistry && route !== routes.registryRoot)
  .map(route => ({ ...route, audit: 'none', handle: (context, call) => relay(route, context, call) }))

async function relay(
  { method, path, isIdempotent }: Route,
  context: MonitorContext,
  call: Call,
): Promise<Answer> {
  const {
    metadata: { image },
    http,
  } = context
  const brokers = image
    .brokers()
    .filter(({ brokerId, incarnationId }) => incarnationId !== null && image.isActive(brokerId))
  const target = targetOf(path, call)
  let why = 'no storage node runs'
  for (const { brokerId, host, port } of brokers.slice(0, BROKERS_TRIED)) {
    try {
      const url = `${httpUrl(host, port)}${target}`
      const request = { method, url, onBehalfOf: JSON.stringify(call.caller), idleMs: TIMEOUT_MS }
      const { status, body } = await http.open(
        { ...request, peerKind: 'storage', ...(call.rawBody && { body: call.rawBody }) },
        untilFenced(context, brokerId, call.left!()),
      )
      return new Answer(status, Buffer.concat(await Array.fromAsync(body)))
    } catch (error) {
      why = `broker ${brokerId} does not answer (${messageOf(error)})`
      if (method !== 'GET' && !isIdempotent && !neverSent(error))
        throw new DmqError('COMMIT_TIMEOUT', `${why}; the outcome is unknown`)
    }
  }
  throw new DmqError('REGISTRY_UNAVAILABLE', `the schema registry cannot answer now: ${why}`)
}

/** The path is made again: in a URL, dots and backslashes of the client's would lead to another route. */
function targetOf(path: string, { params, url }: Call): string {
  const filled = path.replace(/:(\w+)/g, (_, name: string) => {
    const value = (params as Record<string, string>)[name]!
    if (fitsPath(value)) return encodeURIComponent(value.toWellFormed())
    throw new DmqError('INVALID_REQUEST', `the ${name} is empty, too long, or only dots`)
  })
  return filled + new URL(url.replace(/^[^?]*/, ''), 'http://node').search
}
