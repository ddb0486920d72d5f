import { Loan } from '../../../../src/shared/base/memory-pool.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../../src/shared/protocol/kafka/apis/api.ts'
import { type fetch, plainFetch } from '../../../../src/shared/protocol/kafka/apis/fetch.ts'
import type { listOffsets } from '../../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import type { produce } from '../../../../src/shared/protocol/kafka/apis/produce.ts'
import { NO_UUID } from '../../../../src/shared/protocol/kafka/fields.ts'
import type { Broker } from '../../../../src/storage-node/broker/broker.ts'
import { KAFKA_LISTENER } from '../../../../src/storage-node/broker/listener.ts'
import type { KafkaCall, KafkaContext, KafkaHandler } from '../../../../src/storage-node/kafka-api/handler.ts'
import { handleFetch } from '../../../../src/storage-node/kafka-api/records/fetch.ts'
import { FetchSessions } from '../../../../src/storage-node/kafka-api/records/fetch-sessions.ts'
import { handleListOffsets } from '../../../../src/storage-node/kafka-api/records/list-offsets.ts'
import { handleProduce } from '../../../../src/storage-node/kafka-api/records/produce.ts'
import { RefusedBatches } from '../../../../src/storage-node/kafka-api/records/refused-batches.ts'
import { OPEN_SECURITY, STRANGER } from '../../shared/security/scene.ts'

type Position = {
  readonly partition?: number
  readonly fetchOffset?: number
  readonly lastFetchedEpoch?: number
}

/** A client that uses topic `t` of one broker. It calls the handlers directly, without a connection. */
export class Client {
  readonly #context: KafkaContext

  constructor(broker: Broker, fetchedPartitions = 100) {
    this.#context = contextOf(broker, fetchedPartitions)
  }

  async #ask<A extends AnyApi>(
    { handle }: KafkaHandler,
    version: number,
    request: RequestOf<A>,
  ): Promise<ResponseOf<A>> {
    return (await handle(this.#context, request as never, callOf(version))) as ResponseOf<A>
  }

  /** Writes one batch to each partition. Returns the error code and the base offset of each. */
  async produce(batches: readonly Buffer[], acks = -1): Promise<[errorCode: number, baseOffset: number][]> {
    const partitions = batches.map((records, index) => ({ index, records: Buffer.from(records) }))
    const topics = [{ name: 't', partitions }]
    const request = { transactionalId: null, acks, timeoutMs: 10_000, topics }
    const answer = await this.#ask<typeof produce>(handleProduce, 9, request)
    return answer.topics[0]!.partitions.map(({ errorCode, baseOffset }) => [errorCode, baseOffset])
  }

  async fetch(positions: readonly Position[], how: Partial<RequestOf<typeof fetch>> = {}) {
    const plain = { partition: 0, fetchOffset: 0, lastFetchedEpoch: -1, currentLeaderEpoch: -1 }
    const partitions = positions.map(position => ({
      ...plain,
      logStartOffset: -1,
      partitionMaxBytes: 1_000_000,
      ...position,
    }))
    const topics = [{ name: 't', topicId: NO_UUID, partitions }]
    const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000_000 }
    return this.#ask<typeof fetch>(handleFetch, 12, { ...plainFetch, ...limits, topics, ...how })
  }

  /** Finds the offset for a timestamp. Returns the error code and the offset. */
  async offsetAt(timestamp: number, version = 5): Promise<[errorCode: number, offset: number]> {
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
    const topics = [{ name: 't', partitions }]
    const request = { replicaId: -1, isolationLevel: 0, timeoutMs: 0, topics }
    const answer = await this.#ask<typeof listOffsets>(handleListOffsets, version, request)
    const { errorCode, offset } = answer.topics[0]!.partitions[0]!
    return [errorCode, offset]
  }
}

/** Returns what the handlers of records need. */
export function contextOf(broker: Broker, fetchedPartitions = 100): KafkaContext {
  const memory = { reserve: async () => () => {}, memoryBytesMax: 2 ** 30 }
  const fetchSessions = new FetchSessions(fetchedPartitions, 'seed')
  return {
    broker,
    memory,
    fetchSessions,
    refusedBatches: new RefusedBatches(),
  } as unknown as KafkaContext
}

export function callOf(version: number): KafkaCall {
  const client = { listener: KAFKA_LISTENER, isOpen: true }
  return {
    version,
    client,
    access: OPEN_SECURITY.accessOf(STRANGER),
    tookEffect() {},
    loan: new Loan(),
  } as unknown as KafkaCall
}
