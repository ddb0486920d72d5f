import type { Loan } from '../../../shared/base/memory-pool.ts'
import type { Address } from '../../../shared/io/foreign-socket.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { metadata } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import { Later } from '../patience.ts'
import { type ConnectionParts, KafkaConnection } from './connection.ts'
import { newestOf } from './newest-metadata.ts'

export type Metadata = ResponseOf<typeof metadata>
export type ClientParts = Omit<ConnectionParts, 'silenceMs'> & { readonly timeoutMs: number }

/** A request gets this share of the timeout, so that a broker that hangs leaves time to ask its successor. */
const TRIES_PER_TIMEOUT = 3
/** A broker that has failed is asked for metadata only after all others, for this long. */
const AVOID_MS = 60_000

const keyOf = ({ host, port }: Address): string => `${host} ${port}`

/** Asks the brokers of a cluster. Its versions of APIs are those that both Kafka 2.8 and the newest one have. */
export class KafkaClient {
  readonly #bootstrap: Address[]
  readonly #parts: ConnectionParts
  readonly #failedAt = new Map<string, number>()
  readonly #idle = new Map<string, KafkaConnection[]>()
  readonly #all = new Set<KafkaConnection>()
  #brokers = new Map<number, Address>()
  #looks = 0

  constructor(bootstrap: readonly Address[], { timeoutMs, ...parts }: ClientParts) {
    this.#bootstrap = [...bootstrap]
    this.#parts = { ...parts, silenceMs: Math.ceil(timeoutMs / TRIES_PER_TIMEOUT) }
  }

  get brokerIds(): number[] {
    return [...this.#brokers.keys()]
  }

  /** A broker to ask what any of them knows: the one whose last failure is longest ago. -1: none is known. */
  get anyBrokerId(): number {
    const failedAt = (id: number): number => this.#failedAt.get(keyOf(this.#brokers.get(id)!)) ?? -1
    return this.brokerIds.sort((a, b) => failedAt(a) - failedAt(b))[0] ?? -1
  }

  /** Null: all topics. `asksAll`: the answers of all brokers are merged, so that none that lags is believed. */
  async metadata(names: readonly string[] | null, asksAll = false): Promise<Metadata> {
    const topics = names?.map(name => ({ name, topicId: NO_UUID })) ?? null
    const failures: Later[] = []
    const answers: Metadata[] = []
    const asked = new Set<string>()
    const ask = async (address: Address): Promise<void> => {
      if (asked.has(keyOf(address))) return
      asked.add(keyOf(address))
      try {
        answers.push(await this.#askAt(address, metadata, 10, { topics, allowAutoTopicCreation: false }))
      } catch (error) {
        if (!(error instanceof Later)) throw error
        failures.push(error)
      }
    }
    for (const address of this.#candidates()) if (answers.length === 0) await ask(address)
    if (answers.length === 0) throw failures[0]
    if (asksAll) await Promise.all(answers[0]!.brokers.map(({ host, port }) => ask({ host, port })))

    const answer = newestOf(answers)
    this.#brokers = new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]))
    return answer
  }

  /** Brokers take turns: one that is cut off from its cluster would show the same old state for ever. */
  #candidates(): Address[] {
    const known = [...this.#brokers.values()]
    const first = this.#looks++ % Math.max(1, known.length)
    const now = this.#parts.clock.monotonic()
    const isAvoided = (address: Address): boolean =>
      now - (this.#failedAt.get(keyOf(address)) ?? Number.NEGATIVE_INFINITY) < AVOID_MS
    return [...known.slice(first), ...known.slice(0, first), ...this.#bootstrap].sort(
      (a, b) => Number(isAvoided(a)) - Number(isAvoided(b)),
    )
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
    const key = keyOf(address)
    const idle = this.#idle.get(key) ?? []
    this.#idle.set(key, idle)
    while (idle.at(-1)?.isUsable === false) this.#drop(idle.pop()!)
    let connection = idle.pop()
    try {
      connection ??= await KafkaConnection.open(address, this.#parts)
      this.#all.add(connection)
      const answer = await connection.ask(api, version, request, loan)
      idle.push(connection)
      return answer
    } catch (error) {
      this.#failedAt.set(key, this.#parts.clock.monotonic())
      // The others to that broker are likely to hang as well, each for a whole timeout.
      for (const one of [...idle.splice(0), ...(connection === undefined ? [] : [connection])])
        this.#drop(one)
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
