import type { Broker } from '../../broker/broker.ts'
import { KAFKA_LISTENER } from '../../broker/listener.ts'
import type { Client } from '../../io/request-connection.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../protocol/kafka/apis/api.ts'
import { WireReader } from '../../protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../protocol/kafka/wire-writer.ts'
import type { KafkaApi } from './kafka-api.ts'

/** Name of a request between storage nodes. Its body is any request of Kafka's protocol, with its header. */
const KAFKA = 'kafka'
const LENGTH_BYTES = 4
/** The client of a request that another storage node sends. */
const STORAGE_NODE: Client = { host: 'storage node', listener: KAFKA_LISTENER, isOpen: true, hold() {} }

/** Sends the requests of Kafka's clients to the leaders of partitions, on this node and on others. */
export class LeaderClient {
  readonly broker: Broker
  readonly #api: KafkaApi

  constructor(broker: Broker, api: KafkaApi) {
    this.broker = broker
    this.#api = api
  }

  /** Begins to answer the requests of other nodes. */
  serve(): void {
    this.broker.peers.serve(KAFKA, async body => {
      const response = await this.#api.answer(body, STORAGE_NODE)
      // This client takes no ranges of files.
      return (response ?? []) as readonly Buffer[]
    })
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
    writer.i16(api.key)
    writer.i16(version)
    writer.i32(0)
    writer.i16(-1)
    if (version >= api.flexible) writer.varint(0)
    api.request(version).write(writer, request)

    const answer = await this.broker.peers.ask(brokerId, KAFKA, Buffer.concat(writer.finish()))
    if (answer === null || answer.length === 0) return null

    const reader = new WireReader(answer.subarray(LENGTH_BYTES))
    reader.i32()
    if (version >= api.flexible) reader.varint()
    return api.response(version).read(reader) as ResponseOf<A>
  }
}
