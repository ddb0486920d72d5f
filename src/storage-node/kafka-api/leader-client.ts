import type { Caller } from 'dmq-wire/security/caller'
import { THE_CLUSTER } from 'dmq-wire/security/caller'
import type { Client } from '../../shared/io/request-client.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../shared/protocol/kafka/apis/api.ts'
import { fetch } from '../../shared/protocol/kafka/apis/fetch.ts'
import { produce } from '../../shared/protocol/kafka/apis/produce.ts'
import { encodeRequest, LENGTH_BYTES, readResponse } from '../../shared/protocol/kafka/headers.ts'
import { WireReader } from '../../shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../shared/protocol/kafka/wire-writer.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import { KAFKA_LISTENER } from '../broker/listener.ts'
import type { KafkaApi } from './kafka-api.ts'
import { QuotaHolds } from './quota-holds.ts'
import { ALL } from './records/outcomes.ts'
import { OWN_VERSION, type Produced } from './records/take-batch.ts'

/** Sends the requests of Kafka's clients to the leaders of partitions, on this node and on others. */
export class LeaderClient {
  readonly broker: Broker
  readonly #api: KafkaApi
  readonly #caller: Caller
  readonly #holds: QuotaHolds

  constructor(broker: Broker, api: KafkaApi, caller = THE_CLUSTER, holds = new QuotaHolds(broker.clock)) {
    this.broker = broker
    this.#api = api
    this.#caller = caller
    this.#holds = holds
  }

  /** Returns a client whose requests the leaders judge as those of this caller. */
  as(caller: Caller): LeaderClient {
    return new LeaderClient(this.broker, this.#api, caller, this.#holds)
  }

  /** Begins to answer the requests of other nodes. */
  serve(): void {
    const { peers } = this.broker
    peers.serve(messages.forwardKafkaAs, ({ caller, request }) => this.#answer(caller, request))
  }

  async #answer(caller: Caller, request: Buffer): Promise<readonly Buffer[]> {
    // This client takes no ranges of files.
    return ((await this.#api.answer(request, this.#clientOf(caller))) ?? []) as readonly Buffer[]
  }

  #clientOf(caller: Caller): Client {
    // The node that asks holds its caller, by the throttle time in the response.
    const client: Client = { host: caller.address, listener: KAFKA_LISTENER, isOpen: true, hold() {} }
    this.#api.loginOf(client, caller)
    return client
  }

  /** Null: the partition has no leader now. */
  leaderOf(topic: string, partition: number): number | null {
    const { image } = this.broker.clusterView
    const row = image.topic(topic)?.rows[partition]
    return row === undefined ? null : image.partition(row).leader
  }

  leadsSome(brokerId: number, topic: string): boolean {
    const { image } = this.broker.clusterView
    return image.topic(topic)?.rows.some(row => image.partition(row).leader === brokerId) === true
  }

  /** Returns how long the caller has to wait before its next request, because it has used up its quota at that broker. */
  heldMs(brokerId: number, { key: apiKey }: AnyApi): number {
    if (this.broker.clusterView.image.cluster.quotas === undefined) return 0
    return this.#holds.heldMs({ caller: this.#caller, brokerId, apiKey })
  }

  /** Counts bytes that the caller writes at this node without a Produce request. */
  countProduced(bytes: number): void {
    this.#count(produce, { producer_byte_rate: bytes })
  }

  /** Counts bytes that the caller gets from this node without a Fetch request. */
  countFetched(bytes: number): void {
    this.#count(fetch, { consumer_byte_rate: bytes })
  }

  #count(api: AnyApi, usage: Parameters<KafkaApi['countUsage']>[0]): void {
    this.#hold(this.broker.clusterView.brokerId, api, this.#api.countUsage(usage, this.#caller, null))
  }

  /** Sends a batch once to the leader of its partition, with `acks=all`. Null: there is none, or no response. It may have arrived. */
  async append(topic: string, partition: number, batch: Buffer, timeoutMs: number): Promise<Produced | null> {
    const leader = this.leaderOf(topic, partition)
    if (leader === null) return null
    const { brokerId } = this.broker.clusterView
    if (leader !== brokerId || this.#api.hasGate) {
      const topics = [{ name: topic, partitions: [{ index: partition, records: batch }] }]
      const request = { transactionalId: null, acks: ALL, timeoutMs, topics }
      return (await this.ask(leader, produce, OWN_VERSION, request))?.topics[0]?.partitions[0] ?? null
    }
    const appended = await this.#api.appendHere({ caller: this.#caller, topic, partition, batch, timeoutMs })
    if (appended !== null) this.#hold(brokerId, produce, appended.throttleTimeMs)
    return appended?.produced ?? null
  }

  #hold(brokerId: number, { key: apiKey }: AnyApi, throttleTimeMs: number): void {
    if (throttleTimeMs > 0) this.#holds.hold({ caller: this.#caller, brokerId, apiKey }, throttleTimeMs)
  }

  /** Null: there is no answer. The request may have arrived. */
  async ask<A extends AnyApi>(
    brokerId: number,
    api: A,
    version: number,
    request: RequestOf<A>,
  ): Promise<ResponseOf<A> | null> {
    const { peerClient } = this.broker
    const encoded = encodeRequest(api, version, request, {}, new WireWriter())
    const parts = await peerClient.ask(brokerId, messages.forwardKafkaAs, {
      caller: this.#caller,
      request: encoded,
    })
    const answer = Buffer.concat(parts ?? [])
    if (answer.length === 0) return null
    const response = readResponse(new WireReader(answer, LENGTH_BYTES), api, version)
    this.#hold(brokerId, api, (response as { throttleTimeMs?: number }).throttleTimeMs ?? 0)
    return response
  }
}
