import { once } from 'node:events'
import type { ClientRequestArgs } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls'
import { lineOf } from 'dmq-wire/base/errors'
import { CONNECT_TIMEOUT, HANDSHAKE_FAILED } from 'dmq-wire/base/network-errors'
import type { NodeAddress } from 'dmq-wire/base/node-address'
import type { CertificateSet } from 'dmq-wire/io/tls/certificate-set'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import type { PeerNames } from './peer.ts'
import { chainOf, namesOf } from './peer.ts'

/** The node that is to be at the other end. `id` left out: any of that kind. */
export type Expected = { readonly kind: 'metadata' | 'storage'; readonly id?: number }

/** Opens a connection to another node. If it rejects, nothing was sent. `patienceMs`: gives the handshake more time than usual. */
export type Dial = (address: NodeAddress, expected: Expected, patienceMs?: number) => Promise<Socket>

const CONNECT_MS = 2_000
const HANDSHAKE_MS = 5_000

export type NodeDialerParts = {
  readonly certificates: Certificates
  readonly isExpected: (names: PeerNames, expected: Expected) => boolean
  /** True while TLS is only offered: the other node may have no certificate yet. */
  readonly mayBePlain: () => boolean
}

/** Returns a function that dials with TLS, and shows this node's certificate. */
export function nodeDialer({ certificates, isExpected, mayBePlain }: NodeDialerParts): Dial {
  const contexts = new WeakMap<CertificateSet, SecureContext>()

  async function secured(
    plain: Socket,
    { host }: NodeAddress,
    expected: Expected,
    ms: number,
  ): Promise<Socket> {
    const { current } = certificates
    if (!contexts.has(current))
      contexts.set(current, createSecureContext({ ...current.options, minVersion: 'TLSv1.3' }))
    const named = isIP(host) === 0 ? { servername: host } : {}
    // Said, so that no variable of the environment turns the check off.
    const socket = connectTls({
      socket: plain,
      host,
      ...named,
      secureContext: contexts.get(current)!,
      rejectUnauthorized: true,
    })
    await within(socket, 'secureConnect', ms)
    const chain = chainOf(socket)
    if (current.trusts(chain) && isExpected(namesOf(chain[0]!), expected)) return socket
    socket.destroy()
    throw new Error(
      `its certificate is not that of ${expected.id === undefined ? `a ${expected.kind} node` : `${expected.kind} node ${expected.id}`}`,
    )
  }

  return async (address, expected, patienceMs = 0) => {
    const plain = await opened(address)
    try {
      return await secured(plain, address, expected, Math.max(HANDSHAKE_MS, patienceMs))
    } catch (error) {
      plain.destroy()
      if ((error as NodeJS.ErrnoException).code === CONNECT_TIMEOUT) throw error
      if (mayBePlain()) return opened(address)
      const cause = (error as { reason?: string }).reason ?? lineOf(error)
      throw Object.assign(new Error(`TLS has failed: ${cause}`), { code: HANDSHAKE_FAILED })
    }
  }
}

/** Returns the options with which a request of `node:http` gets a connection of its own. `dial` null: a plain one. */
export function ownConnection(dial: Dial | null, expected: Expected, patienceMs = 0): ClientRequestArgs {
  if (dial === null) return { agent: false }
  return {
    createConnection: connectionBy(
      (address, who) => dial(address, who, patienceMs),
      () => expected,
    ),
  }
}

export function connectionBy(
  dial: Dial,
  expectedOf: (options: ClientRequestArgs) => Expected,
): NonNullable<ClientRequestArgs['createConnection']> {
  return (options, done) => {
    dial({ host: options.host!, port: Number(options.port) }, expectedOf(options)).then(
      socket => done(null, socket),
      (error: Error) => done(error, undefined as never),
    )
    return undefined
  }
}

async function opened(address: NodeAddress): Promise<Socket> {
  const socket = connect({ ...address, noDelay: true })
  await within(socket, 'connect', CONNECT_MS)
  return socket
}

async function within(socket: Socket, event: string, ms: number): Promise<void> {
  const late = (): void =>
    void socket.destroy(Object.assign(new Error(`no connection in ${ms} ms`), { code: CONNECT_TIMEOUT }))
  const deadline = setTimeout(late, ms)
  // An error between two owners of the socket must not end the process.
  socket.on('error', () => {})
  await once(socket, event).finally(() => clearTimeout(deadline))
}
