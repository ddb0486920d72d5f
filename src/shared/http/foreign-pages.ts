import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { DmqError } from 'dmq-wire/base/errors'
import type { OwnHosts } from './own-hosts.ts'

/** Probes come under any name, and change nothing. */
const PROBE = /^\/health\/[a-z-]+(\?|$)/
const SAFE_METHODS = ['GET', 'HEAD', 'OPTIONS']

/**
 * Returns an error for a request that a browser may have sent for a web page of another site; undefined: the request is
 * allowed. Such a page must not be able to change the cluster or to read the metadata while a user has it open.
 */
export function foreignPageFault(
  {
    method = '',
    url = '',
    headers,
    socket,
  }: Pick<IncomingMessage, 'method' | 'url' | 'headers'> & { readonly socket?: Socket },
  own: OwnHosts,
): DmqError | undefined {
  const { host, origin } = headers
  const certificate = () => (socket as Partial<TLSSocket> | undefined)?.getX509Certificate?.()
  if (host !== undefined && !own.has(host, certificate) && !PROBE.test(url))
    return new DmqError(
      'FORBIDDEN',
      `${JSON.stringify(host)} in the Host header is not a name of this node. Use the one in services.json, or an address, or start the node with --allowed-hosts.`,
    )

  if (SAFE_METHODS.includes(method)) return undefined
  const site = headers['sec-fetch-site'] ?? 'none'
  const isForeign = !['none', 'same-origin'].includes(String(site))
  if (!isForeign && (origin === undefined || hostOf(origin) === host)) return undefined
  return new DmqError(
    'FORBIDDEN',
    `a web page of ${origin ?? 'another site'} may not send ${method} requests to this node`,
  )
}

function hostOf(origin: string): string | null {
  return URL.canParse(origin) ? new URL(origin).host : null
}
