import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { SocketLink } from '../../../src/shared/io/foreign-socket.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { arrived, ClientConnection } from '../../../src/shared/protocol/kafka/client-connection.ts'

/** One connection that speaks Kafka's protocol, as exactly, or as wrongly, as a test wants it. */
export class RawClient extends ClientConnection {
  readonly socket: Socket
  readonly #link: SocketLink

  private constructor(socket: Socket) {
    const link = new SocketLink(socket)
    super(link, { clientId: 'test', isStrict: true })
    this.socket = socket
    this.#link = link
  }

  static async connect(port: number, tls?: ConnectionOptions): Promise<RawClient> {
    const socket = tls === undefined ? connect(port, 'localhost') : connectTls(port, 'localhost', tls)
    await once(socket, tls === undefined ? 'connect' : 'secureConnect')
    return new RawClient(socket)
  }

  /** Sends a request, and does not read its answer. */
  send<A extends AnyApi>(api: A, version: number, request: RequestOf<A>): void {
    this.sendFrame(this.encode(api, version, request))
  }

  /** Sends any bytes, with their length before them. */
  sendFrame(bytes: Buffer): void {
    this.#link.send(bytes)
  }

  /** Reads the next answer. Rejects if the connection closes first. */
  answer<A extends AnyApi>(api: A, version: number): Promise<ResponseOf<A>> {
    return this.decode(api, version, this.#link.receive())
  }

  frame(): Promise<Buffer> {
    return arrived(this.#link.receive())
  }

  /** Resolves when the other side has closed. */
  async closed(): Promise<void> {
    if (!this.socket.closed) await new Promise(resolve => this.socket.once('close', resolve))
  }
}
