import type { Broker } from '../../broker/broker.ts'
import { KAFKA_LISTENER } from '../../broker/listener.ts'
import type { Client } from '../../io/request-connection.ts'
import { CALLERS_ARE_KNOWN } from '../../metadata/features.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../protocol/kafka/apis/api.ts'
import { WireReader } from '../../protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../protocol/kafka/wire-writer.ts'
import type { Caller } from '../../security/caller.ts'
import { THE_CLUSTER } from '../../security/caller.ts'
import type { KafkaApi } from './kafka-api.ts'

/** Name of a request between storage nodes. Its body is any request of Kafka's protocol, with its header. */
const KAFKA = 'kafka'
/** The same for a caller: its JSON comes first, behind its length. */
const KAFKA_FOR = 'kafka-for'
const LENGTH_BYTES = 4
/** Sends the requests of Kafka's clients to the leaders of partitions, on this node and on others. */
export class LeaderClient {
  readonly broker: Broker
  readonly #api: KafkaApi

  readonly #caller: Caller

  constructor(broker: Broker, api: KafkaApi, caller = THE_CLUSTER) {
    this.broker = broker
    this.#api = api
    this.#caller = caller
  }

  /** Returns a client whose requests the leaders judge as those of this caller. */
  as(caller: Caller): LeaderClient {
    return new LeaderClient(this.broker, this.#api, caller)
  }

  /** Begins to answer the requests of other nodes. */
  serve(): void {
    this.broker.peers.serve(KAFKA, body => this.#answer(THE_CLUSTER, body))
    this.broker.peers.serve(KAFKA_FOR, body => {
      const end = LENGTH_BYTES + body.readUInt32BE()
      return this.#answer(JSON.parse(body.toString('utf8', LENGTH_BYTES, end)) as Caller, body.subarray(end))
    })
  }

  async #answer(caller: Caller, request: Buffer): Promise<readonly Buffer[]> {
    const client: Client = { host: caller.address, listener: KAFKA_LISTENER, isOpen: true, hold() {} }
    this.#api.loginOf(client, caller)
    // This client takes no ranges of files.
    return ((await this.#api.answer(request, client)) ?? []) as readonly Buffer[]
  }

  /** Null: the partition has no leader now. */
  leaderOf(topic: string, partition: number): number | null {
    const { image } = this.broker.place
    const row = image.topic(topic)?.rows[partition]
    return row === undefined ? null : image.partition(row).leader
  }

  /** Null: there is no answer. The request may have arrived. */
  async ask<A extends AnyApi>(
    brokerId: number,
    api: A,
    version: number,
    request: RequestOf<A>,
  ): Promise<ResponseOf<A> | null> {
    const writer = new WireWriter()
    const namesCaller = this.broker.place.image.cluster.features['metadata.version']! >= CALLERS_ARE_KNOWN
    if (namesCaller) {
      const caller = JSON.stringify(this.#caller)
      writer.i32(Buffer.byteLength(caller))
      writer.text(caller)
    }
    writer.i16(api.key)
    writer.i16(version)
    writer.i32(0)
    writer.i16(-1)
    if (version >= api.flexible) writer.varint(0)
    api.request(version).write(writer, request)

    const answer = await this.broker.peers.ask(
      brokerId,
      namesCaller ? KAFKA_FOR : KAFKA,
      Buffer.concat(writer.finish()),
    )
    if (answer === null || answer.length === 0) return null

    const reader = new WireReader(answer.subarray(LENGTH_BYTES))
    reader.i32()
    if (version >= api.flexible) reader.varint()
    return api.response(version).read(reader) as ResponseOf<A>
  }
}
