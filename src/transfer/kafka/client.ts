import type { Loan } from '../../base/memory-pool.ts'
import type { Address } from '../../io/foreign-socket.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../protocol/kafka/apis/api.ts'
import { metadata } from '../../protocol/kafka/apis/metadata.ts'
import { NO_UUID } from '../../protocol/kafka/fields.ts'
import { Later } from '../patience.ts'
import { KafkaConnection } from './connection.ts'
import type { LoginSettings } from './login-settings.ts'

export type Metadata = ResponseOf<typeof metadata>

/** Asks the brokers of a cluster. Its versions of APIs are those that both Kafka 2.8 and the newest one have. */
export class KafkaClient {
  readonly #bootstrap: Address[]
  readonly #login: LoginSettings
  readonly #timeoutMs: number
  readonly #idle = new Map<string, KafkaConnection[]>()
  readonly #all = new Set<KafkaConnection>()
  #brokers = new Map<number, Address>()

  constructor(bootstrap: readonly Address[], login: LoginSettings, timeoutMs: number) {
    this.#bootstrap = [...bootstrap]
    this.#login = login
    this.#timeoutMs = timeoutMs
  }

  get brokerIds(): number[] {
    return [...this.#brokers.keys()]
  }

  /** Null: all topics. */
  async metadata(names: readonly string[] | null): Promise<Metadata> {
    const topics = names?.map(name => ({ name, topicId: NO_UUID })) ?? null
    let failure: unknown
    for (const address of [...this.#brokers.values(), ...this.#bootstrap])
      try {
        const answer = await this.#askAt(address, metadata, 10, { topics, allowAutoTopicCreation: false })
        this.#brokers = new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]))
        return answer
      } catch (error) {
        if (!(error instanceof Later)) throw error
        failure ??= error
      }
    throw failure
  }

  async ask<A extends AnyApi>(
    brokerId: number,
    api: A,
    version: number,
    request: Partial<RequestOf<A>>,
    loan?: Loan,
  ): Promise<ResponseOf<A>> {
    const address = this.#brokers.get(brokerId)
    if (address === undefined)
      throw new Later(
        brokerId < 0 ? 'it has no leader at the source' : `broker ${brokerId} of the source is away`,
      )
    return this.#askAt(address, api, version, request, loan)
  }

  async #askAt<A extends AnyApi>(
    address: Address,
    api: A,
    version: number,
    request: Partial<RequestOf<A>>,
    loan?: Loan,
  ): Promise<ResponseOf<A>> {
    const key = `${address.host} ${address.port}`
    const idle = this.#idle.get(key) ?? []
    this.#idle.set(key, idle)
    while (idle.at(-1)?.isUsable === false) this.#drop(idle.pop()!)
    const connection = idle.pop() ?? (await KafkaConnection.open(address, this.#login, this.#timeoutMs))
    this.#all.add(connection)
    try {
      const answer = await connection.ask(api, version, request, loan)
      idle.push(connection)
      return answer
    } catch (error) {
      this.#drop(connection)
      throw error
    }
  }

  #drop(connection: KafkaConnection): void {
    connection.close()
    this.#all.delete(connection)
  }

  close(): void {
    for (const connection of this.#all) this.#drop(connection)
  }
}
