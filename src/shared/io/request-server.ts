import type { AddressInfo, Socket } from 'node:net'
import { createServer, type Server } from 'node:net'
import { AcceptPriority } from './accept-priority.ts'
import type { Timer } from './clock.ts'
import type { OnClosing } from './closing.ts'
import { listenAtAll } from './listen.ts'
import type { Client, ClientSocket, Handle, ServerClock } from './request-client.ts'
import { Connection } from './request-connection.ts'
import { type Claim, RequestMemory, UnauthenticatedMemory } from './request-memory.ts'
import { TcpClientSocket } from './tcp-client-socket.ts'
import type { TlsAcceptorOptions } from './tls/tls-acceptor.ts'
import { TlsAcceptor } from './tls/tls-acceptor.ts'

const LOOK_MS = 5_000
const CONNECTIONS_MAX = 10_000
/** Time for which the unanswered request of a closed connection still counts. One that is never answered must not block others for ever. */
const ABANDONED_MS = 60_000

export type RequestServerOptions = {
  /** Longest request. A longer one closes its connection before any memory is taken for it. */
  readonly requestBytesMax: number
  /** Memory for all requests and long answers that are under way. Clients that send more wait. */
  readonly memoryBytesMax: number
  /** Most connections at once. A further one takes the place of the oldest unauthenticated client, or else of the oldest that is idle. */
  readonly connectionsMax?: number
  /** {@link Turn.mayOverlap}. Left out: every request waits for the answers before it. */
  readonly mayOverlap?: (request: Buffer) => boolean
  /** True if nothing keeps a part of this request when it is answered. Its memory is then used again. Left out: false. */
  readonly isReused?: (request: Buffer) => boolean
  /** True: answers may have ranges of files, where the system can send those. */
  readonly sendsFiles?: boolean
  readonly onClosing?: OnClosing
  /** True for a new client that has to log in. It gets little memory and little time until then. Left out: false. */
  readonly isUnauthenticated?: (client: Client) => boolean
}

/** An address at which a server listens. `port` 0: any free port. */
export type Listener = {
  readonly name: string
  readonly host: string
  readonly port: number
  readonly tls?: Pick<TlsAcceptorOptions, 'certificates' | 'clientAuth' | 'policy'>
}

/**
 * A server for requests that each begin with their length in four bytes. Requests take effect, and are answered, in their order. Answers that
 * are ready in the same turn of the event loop go out in one write.
 */
export class RequestServer {
  readonly #options: RequestServerOptions
  readonly #clock: ServerClock
  readonly #handle: Handle
  readonly #servers = new Set<Server>()
  readonly #acceptors = new Set<TlsAcceptor>()
  readonly #connections = new Set<Connection>()
  readonly #acceptPriority: AcceptPriority
  readonly #memory: RequestMemory
  readonly #unauthenticatedMemory = new UnauthenticatedMemory()
  /** Unanswered requests of closed connections, each with the time of closing. */
  readonly #abandoned = new Map<Claim, number>()
  #timer: Timer | null = null

  constructor(options: RequestServerOptions, clock: ServerClock, handle: Handle) {
    this.#options = options
    this.#clock = clock
    this.#handle = handle
    this.#acceptPriority = new AcceptPriority(clock)
    this.#memory = new RequestMemory(options.memoryBytesMax)
    this.#lookLater()
  }

  /** May be called again, for another address: all of them share memory and connections. Resolves with the port. */
  async listen({ name, host, port, tls }: Listener): Promise<number> {
    const { sendsFiles = false, onClosing = () => {} } = this.#options
    const accept = (socket: Socket): void => this.accept(new TcpClientSocket(socket, sendsFiles), name)
    const hasCapacity = (): boolean => this.#hasCapacityForHandshake()
    const { timeoutFactor } = this.#clock
    const acceptor =
      tls && new TlsAcceptor({ ...tls, takesPlain: false, onClosing, hasCapacity, timeoutFactor }, accept)
    if (acceptor) this.#acceptors.add(acceptor)
    const server = createServer({ noDelay: true }, socket => {
      this.#acceptPriority.noteAccepted()
      if (acceptor) acceptor.take(socket)
      else accept(socket)
    })
    await listenAtAll(server, { host, port }, { sockets: { noDelay: true } })
    // The system could not hand over a connection. Without a listener, this would end the process.
    server.on('error', error =>
      onClosing({ reason: 'too_many', text: `it could not be accepted: ${error.message}` }, 'a new client'),
    )
    this.#servers.add(server)
    return (server.address() as AddressInfo).port
  }

  #hasCapacityForHandshake(): boolean {
    const { connectionsMax = CONNECTIONS_MAX } = this.#options
    const unfinished = this.#acceptors.values().reduce((sum, acceptor) => sum + acceptor.unfinished, 0)
    return this.#connections.size + unfinished < connectionsMax
  }

  get connections(): number {
    return this.#connections.size
  }

  /** Memory that requests and long answers take now. */
  get memoryBytes(): number {
    return this.#memory.bytes + this.#unauthenticatedMemory.bytes
  }

  get memoryBytesMax(): number {
    return this.#options.memoryBytesMax
  }

  /** {@link RequestMemory.reserve} */
  reserve(bytes: number): Promise<(kept?: number) => void> {
    return this.#memory.reserve(bytes)
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    const closed = Array.from(
      this.#servers,
      server => new Promise<void>(resolve => server.close(() => resolve())),
    )
    for (const acceptor of this.#acceptors) acceptor.close()
    for (const connection of this.#connections) connection.close()
    await Promise.all(closed)
  }

  /** Serves a connection that this listener has accepted. */
  accept(socket: ClientSocket, listener: string): void {
    const { connectionsMax = CONNECTIONS_MAX, onClosing = () => {} } = this.#options
    if (this.#connections.size >= connectionsMax) {
      const idle =
        this.#connections.values().find(({ isUnauthenticated, isOpen }) => isUnauthenticated && isOpen) ??
        this.#connections.values().find(({ isIdle }) => isIdle)
      const text = `${connectionsMax} connections are open, as many as this node takes${idle ? ', and this one was idle' : ''}. Raise ulimit -Hn, of which they get a quarter, or use fewer clients`
      onClosing({ reason: 'too_many', text }, idle?.host ?? socket.remoteAddress ?? '')
      if (idle === undefined) return void socket.destroy()
      idle.close()
      this.#connections.delete(idle)
    }
    const {
      requestBytesMax,
      mayOverlap = () => false,
      isReused = () => false,
      isUnauthenticated = () => false,
    } = this.#options
    const connection: Connection = new Connection(socket, {
      listener,
      clock: this.#clock,
      requestBytesMax,
      handle: this.#handle,
      acceptPriority: this.#acceptPriority,
      mayOverlap,
      isReused,
      onClosing,
      isUnauthenticated,
      take: bytes => this.#memory.take(bytes),
      claim: length =>
        connection.isUnauthenticated
          ? this.#unauthenticatedMemory.claim(length, connection.host)
          : this.#memory.claim(length),
      abandon: claim => void this.#abandoned.set(claim, this.#clock.monotonic()),
      answered: claim => {
        this.#abandoned.delete(claim)
        claim.giveBack()
      },
      closed: () => void this.#connections.delete(connection),
    })
    this.#connections.add(connection)
  }

  #lookLater(): void {
    this.#timer = this.#clock.timer(LOOK_MS, () => {
      const now = this.#clock.monotonic()
      for (const [claim, since] of this.#abandoned) {
        if (now - since <= ABANDONED_MS) continue
        this.#abandoned.delete(claim)
        claim.giveBack()
      }
      const { isCrowded } = this.#memory
      for (const connection of this.#connections) connection.closeIfStalled(now, isCrowded)
      this.#lookLater()
    })
  }
}
