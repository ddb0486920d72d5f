import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { isLoopback } from '../shared/io/ip-address.ts'
import { boundAddressesOf } from '../shared/io/listen.ts'
import type { Service, Services } from '../shared/io/services.ts'
import type { Log } from './log/logger.ts'

const RESOLVE_MS_MAX = 300_000
const RESOLVE_AGAIN_MS = 500

/** Returns the addresses on which the server really listens. A host name can stand for an unexpected address. */
export function listeningAt(app: FastifyInstance): string {
  return boundAddressesOf(app.server).map(textOf).join(' and ')
}

function textOf({ address, port }: AddressInfo): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

/**
 * Warns if other machines cannot reach this node, though some nodes of the cluster are on other machines. Debian's
 * installer, for example, gives the machine's own name the address 127.0.1.1.
 */
export async function tellIfAlone(
  app: FastifyInstance,
  self: Service,
  { metadata, storage }: Services,
  log: Log,
): Promise<void> {
  const own = await Promise.all(boundAddressesOf(app.server).map(({ address }) => isLoopback(address)))
  if (own.includes(false)) return

  const others = [...metadata, ...storage].filter(({ url }) => url !== self.url)
  const where = await Promise.all(others.map(({ host }) => isLoopback(host)))
  const elsewhere = others.find((_, i) => where[i] === false)
  if (elsewhere === undefined) return

  log(
    'warn',
    'listens.alone',
    `listens on ${listeningAt(app)} only, which other machines cannot reach, and ${elsewhere.host} is one: on this machine ` +
      `${self.host} stands for that address. Start the node with --host 0.0.0.0, or correct /etc/hosts.`,
  )
}

/** Waits until the name at which a node is to listen has an address. A new pod's name comes late. After that time, listening fails and says why. */
export async function untilResolves(host: string, log: Log): Promise<void> {
  const end = performance.now() + RESOLVE_MS_MAX
  if ((await isLoopback(host)) !== null) return
  const text = `the name ${host} has no address yet; this node waits for one for ${RESOLVE_MS_MAX / 60_000} minutes`
  log('warn', 'name.awaited', text, { host })
  while (performance.now() < end && (await isLoopback(host)) === null)
    await new Promise(resolve => setTimeout(resolve, RESOLVE_AGAIN_MS))
}
