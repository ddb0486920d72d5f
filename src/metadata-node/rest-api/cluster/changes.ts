import { DmqError } from 'dmq-wire/base/errors'
import { paramsIn } from 'dmq-wire/rest/route'
import { problemOf } from '../../../shared/http/problem.ts'
import { validatorFor } from '../../../shared/http/validation.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call, Endpoint } from '../../../shared/rest/endpoint.ts'
import { enter } from '../../../shared/rest/enter.ts'
import { judge } from '../../../shared/rest/rights/judge.ts'
import { type Context, metadataEndpoint } from '../context.ts'

/** Others get their turn after so long. */
const TURN_MS = 5

type Change = { readonly method: string; readonly path: string; readonly body?: unknown }

/** Makes the endpoint at which storage nodes pass on what their clients want, many changes at a time. Each goes to one of `endpoints`. */
export function changesAt(endpoints: () => readonly Endpoint<Context>[]): Endpoint<Context> {
  return metadataEndpoint(routes.makeChanges, async (context, call) => {
    const { clock } = context
    const batchable = endpoints().filter(({ mayBeBatched }) => mayBeBatched)
    const outcomes = []
    let turnEnds = clock.monotonic() + TURN_MS
    for (const change of call.body.changes) {
      outcomes.push(make(context, batchable, call, change).then(() => null, failureOf))
      if (clock.monotonic() < turnEnds) continue
      await new Promise<void>(resolve => clock.afterPending(resolve))
      turnEnds = clock.monotonic() + TURN_MS
    }
    const failures = await Promise.all(outcomes)
    // A bug is logged as with any request.
    const bug = failures.find(failure => failure?.code === 'INTERNAL')
    if (bug) throw bug.error
    return {
      failures: failures.map(failure => failure && { code: failure.code, message: failure.message }),
    }
  })
}

async function make(
  context: Context,
  endpoints: readonly Endpoint<Context>[],
  { caller, query }: Call,
  { method, path, body }: Change,
): Promise<void> {
  const endpoint = endpoints.find(one => one.method === method && paramsIn(one, path) !== null)
  if (endpoint === undefined)
    throw new DmqError('NOT_FOUND', `${method} ${path.slice(0, 200)}: no such change`)
  const segments = Object.entries(paramsIn(endpoint, path)!)
  const params = Object.fromEntries(segments.map(([name, text]) => [name, decoded(text)]))
  const operation = `${method} ${endpoint.path}`
  const call = { operation, method, url: path, params, caller, query, body, headers: {}, setHeader() {} }

  judge(context.security, endpoint, call)
  for (const part of ['params', 'body'] as const) {
    const verdict = validatorFor(endpoint.schema[part] ?? {}, part)(call[part])
    if (verdict !== true) throw verdict.error
  }
  await enter(endpoint, context, call)
}

function failureOf(error: unknown) {
  return { ...problemOf(error), error }
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw new DmqError('INVALID_REQUEST', `${segment.slice(0, 200)} is not a segment of a URL`)
  }
}
