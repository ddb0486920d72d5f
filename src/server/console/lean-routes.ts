import type { Plugin } from 'esbuild'
import type { Route } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'

const LEAN = 'lean-routes'
/** They import the routes by a shorter path, and only to call them. */
const OF_CLIENTS = /\/protocol\/rest\/client\//

/**
 * Gives the modules whose path matches `importers` the routes without their schemas and rights, which a client never
 * reads. A browser then loads no schema library, and a command does not build all schemas before it starts.
 */
export function leanRoutes(importers: RegExp): Plugin {
  return {
    name: LEAN,
    setup({ onResolve, onLoad }) {
      const leanFor =
        (modules: RegExp) =>
        ({ importer }: { importer: string }) =>
          modules.test(importer.replaceAll('\\', '/')) ? { path: 'routes', namespace: LEAN } : null
      onResolve({ filter: /protocol\/rest\/routes\.ts$/ }, leanFor(importers))
      onResolve({ filter: /^\.\.\/routes\.ts$/ }, leanFor(OF_CLIENTS))
      onLoad({ filter: /.*/, namespace: LEAN }, () => {
        const lines = Object.entries<Route>(routes).map(([name, route]) => {
          const { method, prefix, path, bodyType, nameInQuery, isIdempotent } = route
          return `export const ${name} = ${JSON.stringify({ name: route.name, method, prefix, path, bodyType, nameInQuery, isIdempotent })}`
        })
        return { contents: lines.join('\n') }
      })
    },
  }
}
