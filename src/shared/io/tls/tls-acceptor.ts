import { constants, type X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { lineOf } from 'dmq-wire/base/errors'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import { timeoutOf } from '../clock.ts'
import type { ClosingReason, OnClosing } from '../closing.ts'
import { chainOf, notePeer } from './peer.ts'
import type { TlsPolicy } from './tls-policy.ts'

/** Time from the opening of a connection to the end of its handshake. */
const HANDSHAKE_MS = 20_000
/** So many connections may be in their handshakes even if the server is full: a new client must get the chance to replace an idle one. */
const UNFINISHED_MIN = 512
const TLS_HANDSHAKE = 0x16

export type TlsAcceptorOptions = {
  readonly certificates: Certificates
  readonly policy: TlsPolicy
  /** Kafka's `ssl.client.auth`. With `requested`, a client whose certificate is not trusted is refused as well. */
  readonly clientAuth: 'none' | 'requested' | 'required'
  /** True: a connection that does not begin with TLS is handed on as it is. */
  readonly takesPlain: boolean
  /** True while the server has space for another connection, counting those in their handshakes. Otherwise the oldest of those is closed for it. */
  readonly hasCapacity: () => boolean
  readonly onClosing: OnClosing
  /** Multiplies the time for a handshake. */
  readonly timeoutFactor?: number | undefined
}

/** Takes the connections of a port, and hands on those that have finished their handshakes. */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions
  readonly #accepted: (socket: Socket) => void
  /** By the address and port of the other side, which the plain socket and the one with TLS have in common. */
  readonly #unfinished = new Map<string, { readonly socket: Socket; readonly deadline: NodeJS.Timeout }>()
  readonly #chains = new Map<TLSSocket, readonly X509Certificate[]>()
  #server: Server

  constructor(options: TlsAcceptorOptions, accepted: (socket: Socket) => void) {
    this.#options = options
    this.#accepted = accepted
    this.#server = this.#newServer()
    options.certificates.onReload(() => {
      this.#server = this.#newServer()
      for (const [socket, chain] of this.#chains)
        if (!options.certificates.current.trusts(chain))
          this.#refuse(socket, 'the issuer of its certificate is not trusted any more')
    })
  }

  /** Connections that are in their handshakes, or have sent nothing yet. */
  get unfinished(): number {
    return this.#unfinished.size
  }

  take(socket: Socket): void {
    const key = keyOf(socket)
    if (this.#unfinished.size >= UNFINISHED_MIN && !this.#options.hasCapacity()) this.#closeOldest()
    this.#forget(key)?.destroy()
    const late = (): void =>
      this.#refuse(
        socket,
        `it has sent nothing, or not finished its handshake of TLS, within ${HANDSHAKE_MS / 1_000} s`,
        'stalled',
      )
    this.#unfinished.set(key, { socket, deadline: setTimeout(late, timeoutOf(this.#options, HANDSHAKE_MS)) })
    const end = (): void => void socket.destroy()
    socket.on('error', end).on('end', end)
    socket.once('close', () => this.#unfinished.get(key)?.socket === socket && this.#forget(key))
    socket.once('data', (first: Buffer) => {
      socket.off('end', end).pause().unshift(first)
      if (first[0] === TLS_HANDSHAKE) this.#server.emit('connection', socket)
      else this.#takePlain(socket)
    })
  }

  /** Closes the connections that were not handed on. */
  close(): void {
    for (const key of [...this.#unfinished.keys()]) this.#forget(key)?.destroy()
  }

  #closeOldest(): void {
    this.#refuse(
      this.#forget(this.#unfinished.keys().next().value!)!,
      'as many connections are open as this node takes, and this one had not finished its handshake of TLS. Raise ulimit -Hn, or use fewer clients',
      'too_many',
    )
  }

  #takePlain(socket: Socket): void {
    this.#forget(keyOf(socket))
    if (this.#options.takesPlain) {
      this.#accepted(socket)
      socket.resume()
    } else
      this.#refuse(
        socket,
        'it does not begin TLS, and this port has it. Set security.protocol to SSL or SASL_SSL',
      )
  }

  /** One for each set of certificates, with every option: a server that is given new ones forgets the options that are not passed again. */
  #newServer(): Server {
    const { certificates, clientAuth, policy } = this.#options
    const server = createServer({
      ...certificates.current.options,
      requestCert: clientAuth !== 'none',
      // Judged below, so that the log can say why.
      rejectUnauthorized: false,
      ...policy,
      // A resumed or renegotiated session would have an identity that was not checked here.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    })
    server.on('secureConnection', socket => this.#finished(socket))
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      if (error.code === 'ECONNRESET') socket.destroy()
      else
        this.#refuse(
          socket,
          `its handshake of TLS has failed (${error.code ?? lineOf(error)}). ${adviceFor(error)}`,
        )
    })
    return server
  }

  #finished(socket: TLSSocket): void {
    const { certificates, clientAuth } = this.#options
    socket.on('error', () => socket.destroy())
    this.#forget(keyOf(socket))
    const chain = clientAuth === 'none' ? [] : chainOf(socket)
    if (chain.length === 0 && clientAuth === 'required')
      return this.#refuse(socket, 'it shows no certificate, and ssl.client.auth is required')
    if (chain.length > 0) {
      if (!socket.authorized || !certificates.current.trusts(chain))
        return this.#refuse(
          socket,
          `its certificate is not trusted (${socket.authorizationError ?? 'of another issuer'})`,
        )
      notePeer(socket, chain[0]!, certificates.current.anchors)
      this.#chains.set(socket, chain)
      socket.once('close', () => this.#chains.delete(socket))
    }
    this.#accepted(socket)
  }

  #refuse(socket: Socket, text: string, reason: ClosingReason = 'tls'): void {
    this.#options.onClosing({ reason, text }, socket.remoteAddress ?? '')
    socket.destroy()
  }

  #forget(key: string): Socket | undefined {
    const unfinished = this.#unfinished.get(key)
    this.#unfinished.delete(key)
    clearTimeout(unfinished?.deadline)
    return unfinished?.socket
  }
}

function adviceFor({ code = '' }: NodeJS.ErrnoException): string {
  if (/UNSUPPORTED_PROTOCOL|VERSION/.test(code)) return 'It has none of the versions in ssl.enabled.protocols'
  if (code.includes('NO_SHARED_CIPHER'))
    return "It has none of the suites in ssl.cipher.suites that fit this node's key"
  return "Does it trust the issuer of this node's certificate?"
}

function keyOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`
}
