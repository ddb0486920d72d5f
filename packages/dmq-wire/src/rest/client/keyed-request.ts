import type { RestRequest } from '../request.ts'
import type { Route } from '../route.ts'

/** With a key, a request that arrives after its own repeat does not undo a later change. */
export function keyed<R extends Route>(request: RestRequest<R>): RestRequest<R> {
  return { ...request, headers: { 'idempotency-key': crypto.randomUUID() } }
}
