import type { Route } from 'dmq-wire/rest/route'
import { VERSION } from '../src/server/version.ts'
import { OpenApi } from '../src/shared/http/open-api.ts'
import * as routes from '../src/shared/protocol/rest/routes.ts'

/** Resolves with one OpenAPI document for the routes of both kinds of node. Each node serves its own part. */
export async function wholeOpenApi(): Promise<Buffer> {
  const api = new OpenApi({ title: 'DMQ', version: VERSION })
  const byAddress = Map.groupBy(
    Object.values<Route>(routes),
    ({ method, prefix, path }) => method + prefix + path,
  )
  for (const [route] of byAddress.values()) {
    const { method, prefix, path, schema, bodyType, needs, isOfRegistry } = route!
    api.add({
      method,
      url: prefix + path,
      schema: bodyType === undefined ? schema : { ...schema, consumes: [bodyType] },
      config: { needs, isOfRegistry: isOfRegistry === true },
      handler() {},
    })
  }
  return (await api.documents()).json
}
