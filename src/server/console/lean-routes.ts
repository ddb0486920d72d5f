import type { Route } from 'dmq-wire/rest/route'
import * as jobRoutes from 'dmq-wire/rest/routes'
import type { Plugin } from 'esbuild'
import * as allRoutes from '../../shared/protocol/rest/routes.ts'

const LEAN = 'lean-routes'
/** They import the routes by a shorter path, and only to call them. */
const OF_CLIENTS = /\/rest\/client\//

/**
 * Gives the modules whose path matches `importers` the routes without their schemas and permissions, which a client never
 * reads. A browser then loads no schema library, and a command does not build all schemas before it starts.
 */
export function leanRoutes(importers: RegExp): Plugin {
  return {
    name: LEAN,
    setup({ onResolve, onLoad }) {
      const leanFor =
        (modules: RegExp) =>
        ({ importer, path }: { importer: string; path: string }) => {
          const from = importer.replaceAll('\\', '/')
          const isOfWire = path.startsWith('dmq-wire/') || from.includes('/dmq-wire/')
          return modules.test(from) ? { path: isOfWire ? 'jobs' : 'all', namespace: LEAN } : null
        }
      onResolve({ filter: /protocol\/rest\/routes\.ts$|^dmq-wire\/rest\/routes$/ }, leanFor(importers))
      onResolve({ filter: /^\.\.\/routes\.ts$/ }, leanFor(OF_CLIENTS))
      onLoad({ filter: /.*/, namespace: LEAN }, ({ path: which }) => {
        const lines = Object.entries<Route>(which === 'jobs' ? jobRoutes : allRoutes).map(([name, route]) => {
          const { method, prefix, path, bodyType, nameInQuery, isIdempotent } = route
          return `export const ${name} = ${JSON.stringify({ name: route.name, method, prefix, path, bodyType, nameInQuery, isIdempotent })}`
        })
        return { contents: lines.join('\n') }
      })
    },
  }
}
