import { DmqError } from 'dmq-wire/base/errors'
import type { FastifyInstance } from 'fastify'

export type PageFile = { readonly type: string; readonly bytes: Uint8Array; readonly gzipped: Uint8Array }
/** Resolves with a file of the console; undefined: there is none of that name. */
export type PageFiles = (name: string) => Promise<PageFile | undefined>

const INDEX = 'index.html'
const HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  vary: 'accept-encoding',
}

/** Serves the console. Its files are the same for everybody and need no login. All links are relative, so that any path prefix works. */
export function serveConsole(app: FastifyInstance, files: PageFiles): void {
  const options = { config: { needs: 'tls' }, schema: { hide: true } } as const
  for (const path of ['/', '/console']) app.get(path, options, (_, reply) => reply.redirect('console/'))
  app.get('/console/:name', options, async ({ params, headers }, reply) => {
    const name = (params as { name: string }).name || INDEX
    const file = await files(name)
    if (file === undefined)
      throw new DmqError('NOT_FOUND', 'the console has no such file; load its page again')
    // All others have their hash in their name.
    const caching = name === INDEX ? 'no-cache' : 'public, max-age=31536000, immutable'
    void reply.headers({ ...HEADERS, 'cache-control': caching }).type(file.type)
    if (!/\bgzip\b/.test(headers['accept-encoding'] ?? '')) return reply.send(file.bytes)
    return reply.header('content-encoding', 'gzip').send(file.gzipped)
  })
}
