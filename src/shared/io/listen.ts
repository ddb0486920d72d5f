// A name such as localhost may stand for several addresses, and Node binds only the first. Some clients, such as Java's, try only one too.

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, createServer, isIP, type Server, type ServerOpts } from 'node:net'
import { LISTEN_BACKLOG } from './descriptors.ts'

export type Binding = { readonly host: string; readonly port: number; readonly backlog: number }

type Ways = {
  /** As the server treats the sockets that it accepts itself. */
  readonly sockets?: ServerOpts
  /** Lets the server listen at one address, if a framework has to do that. */
  readonly bind?: (binding: Binding) => Promise<unknown>
}

export const HTTP_SOCKETS: ServerOpts = { allowHalfOpen: true, noDelay: true }

const siblingsOf = new WeakMap<Server, readonly Server[]>()

/**
 * Lets a server listen at all addresses of a host that this machine has, with one port. All connections reach it as its own
 * `connection` events, so its TLS and its limits hold at each address. Rejects, and listens nowhere, if one of them is taken.
 */
export async function listenAtAll(
  server: Server,
  { host, port }: Pick<Binding, 'host' | 'port'>,
  { sockets = {}, bind = binding => bindOne(server, binding) }: Ways = {},
): Promise<void> {
  const [first = host, ...others] = await ownAddressesOf(host)
  await bind({ host: first, port, backlog: LISTEN_BACKLOG })
  const siblings: Server[] = []
  siblingsOf.set(server, siblings)
  server.once('close', () => {
    for (const sibling of siblings) sibling.close()
  })
  const binding = { port: (server.address() as AddressInfo).port, backlog: LISTEN_BACKLOG }
  try {
    for (const address of others) {
      const sibling = createServer(sockets, socket =>
        server.listening ? server.emit('connection', socket) : socket.destroy(),
      )
      await bindOne(sibling, { ...binding, host: address })
      siblings.push(sibling.on('error', error => server.emit('error', error)))
    }
  } catch (error) {
    await new Promise(resolve => server.close(resolve))
    throw error
  }
}

export function boundAddressesOf(server: Server): AddressInfo[] {
  return [server, ...(siblingsOf.get(server) ?? [])].flatMap(
    one => (one.address() as AddressInfo | null) ?? [],
  )
}

function bindOne(server: Server, binding: Binding): Promise<unknown> {
  return once(server.listen(binding), 'listening')
}

/** A name may have an address of IPv6 where that is switched off, or one of another machine. If it has only such, binding says so. */
async function ownAddressesOf(host: string): Promise<string[]> {
  if (isIP(host) !== 0) return [host]
  const all = [...new Set((await lookup(host, { all: true })).map(({ address }) => address))]
  if (all.length === 1) return all
  const areOwn = await Promise.all(all.map(canBind))
  return areOwn.includes(true) ? all.filter((_, i) => areOwn[i]) : all
}

async function canBind(host: string): Promise<boolean> {
  const probe = createServer(socket => socket.destroy())
  try {
    await once(probe.listen(0, host), 'listening')
  } catch {
    return false
  }
  probe.close()
  return true
}
