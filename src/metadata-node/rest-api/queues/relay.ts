import { nameIn } from 'dmq-wire/rest/named-path'
import { type PartsArgument, requestOf } from 'dmq-wire/rest/request'
import type { Relayed, Route } from 'dmq-wire/rest/route'
import type { Endpoint } from '../../../shared/rest/endpoint.ts'
import type { Context } from '../context.ts'
import { askLeader } from './schedule.ts'
import { askAbout } from './views.ts'

/** Serves a route in the caller's name: that of a schedule by asking its leader, and that of a queue by asking its coordinator. */
export function relay(route: Relayed): Endpoint<Context> {
  const { properties = {} } = (route.schema.querystring ?? {}) as { properties?: object }
  const handle: Endpoint<Context>['handle'] = (context, { params, query: given, body, caller }) => {
    const query = Object.fromEntries(
      Object.entries(given as object).filter(([field]) => Object.hasOwn(properties, field)),
    )
    // Both routes have the same schemas, which the call has passed.
    const requestWith = (parts: object) =>
      requestOf(route.relayOf, ...([{ ...parts, body }] as unknown as PartsArgument<Route>))
    const { topic, groupId: inPath } = params as { topic?: string; groupId: string }
    if (topic !== undefined) return askLeader(context, topic, requestWith({ params, query }), caller)
    const groupId = nameIn(inPath, query)
    return askAbout(
      context,
      groupId,
      requestWith({ params: { groupId }, query: { ...query, name: undefined } }),
      caller,
    )
  }
  return { ...route, handle }
}
