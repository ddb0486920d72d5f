import type { Route } from 'dmq-wire/rest/route'
import * as routes from '../../src/shared/protocol/rest/routes.ts'
import {
  byPath,
  type RouteReference,
  referenceOf,
} from '../../src/shared/protocol/rest/texts/route-reference.ts'

/** Returns the routes of both kinds of node, ordered by path. */
export function routeReferences(): RouteReference[] {
  return Object.values<Route>(routes)
    .map(({ method, prefix, path, needs, isOfRegistry, schema, bodyType }) =>
      referenceOf({ method, url: prefix + path, needs, isOfRegistry }, schema, bodyType),
    )
    .sort(byPath)
}
