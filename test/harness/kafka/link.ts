import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { Loan } from '../../../src/shared/base/memory-pool.ts'
import { SocketLink } from '../../../src/shared/io/foreign-socket.ts'
import type { AnyApi, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { metadata } from '../../../src/shared/protocol/kafka/apis/metadata.ts'
import { ClientConnection } from '../../../src/shared/protocol/kafka/client-connection.ts'
import { encodeRequest } from '../../../src/shared/protocol/kafka/headers.ts'
import { until } from '../until.ts'
import { logIn, type User } from './sasl-client.ts'

const HOST = '127.0.0.1'

/** A connection that costs its process little: a request is encoded once, and the memory of answers is used again. */
export class Link {
  /** For ports with TLS and SASL. */
  static readonly logins = new Map<number, { readonly ca: Buffer; readonly user: User }>()
  readonly #connection: ClientConnection

  private constructor(link: SocketLink) {
    this.#connection = new ClientConnection(link)
  }

  static async to(port: number): Promise<Link> {
    const login = Link.logins.get(port)
    const socket = login === undefined ? connect(port, HOST) : connectTls({ host: HOST, port, ca: login.ca })
    const link = new Link(new SocketLink(socket))
    await once(socket, 'connect')
    if (login !== undefined && (await logIn(link.#connection, login.user)).errorCode !== 0)
      throw new Error(`no login at port ${port}`)
    return link
  }

  /** Sends bytes from {@link encodeRequest}, and resolves with what `look` makes of the answer. The answer's bytes hold only while `look` runs. */
  async ask<A extends AnyApi, T>(
    api: A,
    version: number,
    frame: Buffer,
    look: (answer: ResponseOf<A>) => T,
  ): Promise<T> {
    const loan = new Loan()
    try {
      return look(await this.#connection.askEncoded(api, version, frame, { loan }))
    } finally {
      loan.end()
    }
  }

  [Symbol.dispose](): void {
    this.#connection.close()
  }
}

/** Returns the partitions of a topic by the port of their leader, when each has one. */
export async function partitionsByPort(port: number, topic: string): Promise<Map<number, number[]>> {
  using link = await Link.to(port)
  const frame = encodeRequest(metadata, 4, {
    topics: [{ name: topic }] as never,
    allowAutoTopicCreation: false,
  })
  return await until(`${topic} has its leaders`, () =>
    link.ask(metadata, 4, frame, ({ brokers, topics }) => {
      const byLeader = Map.groupBy(
        topics[0]!.partitions,
        ({ leaderId }) => brokers.find(({ nodeId }) => nodeId === leaderId)?.port,
      )
      if (byLeader.size === 0 || byLeader.has(undefined)) return null
      return new Map(
        Array.from(byLeader, ([at, some]) => [at!, some.map(({ partitionIndex }) => partitionIndex)]),
      )
    }),
  )
}
