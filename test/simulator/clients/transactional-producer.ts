import { TRANSACTIONS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { addPartitionsToTxn } from '../../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { endTxn } from '../../../src/shared/protocol/kafka/apis/end-txn.ts'
import { initProducerId } from '../../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { type InTransaction, TRANSACTIONAL } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, type KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import { coordinatorOf, type KafkaClient, type Place } from './kafka-client.ts'

const ALL = -1
const TIMEOUT_MS = 2_500
/** Errors that show another producer with the same id: this one has to end. */
const FENCED: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.PRODUCER_FENCED,
  KAFKA_ERRORS.INVALID_PRODUCER_EPOCH,
])

type Asked<A extends AnyApi> = [
  place: Place,
  api: A,
  version: number,
  request: RequestOf<A>,
  codeOf: (answer: ResponseOf<A>) => number,
]

export type Write = { readonly place: Place; readonly records: readonly KeyAndValue[] }

export type ProducerParts = {
  readonly client: KafkaClient
  readonly transactionalId: string
  readonly timeoutMs: number
  /** Each transaction has an epoch of its own, and partitions become a part of it when they are written to. */
  readonly hasEpochs: boolean
  /** Called when it is fenced. The request that was refused then ends with the result. */
  readonly fenced: () => Promise<null>
}

/** A producer with a transactional id. Methods resolve with false if a request is refused, or its fate is unknown. */
export class TransactionalProducer {
  readonly #parts: ProducerParts
  #producer: InTransaction | null = null
  /** Sequence number of the next record, by topic and partition. */
  #sequences = new Map<string, number>()

  constructor(parts: ProducerParts) {
    this.#parts = parts
  }

  get coordinator(): Place {
    return coordinatorOf(TRANSACTIONS_TOPIC, this.#parts.transactionalId)
  }

  /** The fields by which requests name it. */
  get identity(): InTransaction & { readonly transactionalId: string } {
    return { ...this.#producer!, transactionalId: this.#parts.transactionalId }
  }

  /** Gets a new epoch, which aborts a transaction that is open. */
  async init(): Promise<boolean> {
    const { transactionalId, timeoutMs } = this.#parts
    const claim = this.#producer ?? { producerId: -1, producerEpoch: -1 }
    const request = { ...claim, transactionalId, transactionTimeoutMs: timeoutMs }
    const given = await this.#ask(this.coordinator, initProducerId, 4, request, codeOf)
    if (given !== null) this.#produceAs(given)
    return given !== null
  }

  async write(writes: readonly Write[]): Promise<boolean> {
    if (!this.#parts.hasEpochs && !(await this.#addPartitions(writes))) return false
    return (await Promise.all(writes.map(write => this.#produce(write)))).every(isWritten => isWritten)
  }

  #addPartitions(writes: readonly Write[]): Promise<boolean> {
    const topics = Array.from(
      Map.groupBy(writes, ({ place }) => place.topic),
      ([name, some]) => ({ name, partitions: some.map(({ place }) => place.partition) }),
    )
    const request = { ...this.identity, topics, transactions: [] }
    return this.succeeds(this.coordinator, addPartitionsToTxn, 3, request, codeOfFirst)
  }

  #produce({ place, records }: Write): Promise<boolean> {
    const { client, transactionalId, hasEpochs } = this.#parts
    const { topic, partition } = place
    const baseSequence = this.#sequences.get(`${topic} ${partition}`) ?? 0
    this.#sequences.set(`${topic} ${partition}`, baseSequence + records.length)
    const batch = batchWith(records, {
      timestamp: client.epoch,
      producer: this.#producer,
      baseSequence,
      attributes: TRANSACTIONAL,
    })
    const topics = [{ name: topic, partitions: [{ index: partition, records: batch }] }]
    const request = { transactionalId, acks: ALL, timeoutMs: TIMEOUT_MS, topics }
    return this.succeeds(place, produce, hasEpochs ? 12 : 9, request, codeOfFirst)
  }

  async end(committed: boolean): Promise<boolean> {
    const { hasEpochs } = this.#parts
    const ended = await this.#ask(
      this.coordinator,
      endTxn,
      hasEpochs ? 5 : 3,
      { ...this.identity, committed },
      codeOf,
    )
    if (ended !== null && hasEpochs) this.#produceAs(ended)
    return ended !== null
  }

  #produceAs({ producerId, producerEpoch }: InTransaction): void {
    this.#producer = { producerId, producerEpoch }
    this.#sequences = new Map()
  }

  async succeeds<A extends AnyApi>(...asked: Asked<A>): Promise<boolean> {
    return (await this.#ask(...asked)) !== null
  }

  /** Null: the request is refused, or its fate is unknown. */
  async #ask<A extends AnyApi>(
    ...[place, api, version, request, codeOf]: Asked<A>
  ): Promise<ResponseOf<A> | null> {
    const { client, fenced } = this.#parts
    const answer = await client.askWithRetries(place, api, version, request, codeOf)
    const errorCode = answer === null ? null : codeOf(answer)
    if (errorCode === null || !FENCED.has(errorCode)) return errorCode === KAFKA_ERRORS.NONE ? answer : null
    return fenced()
  }
}

export function codeOf({ errorCode }: { readonly errorCode: number }): number {
  return errorCode
}

type OfPartitions = {
  readonly topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[]
}

/** Returns the error code of the first partition: all partitions of a request have one fate. */
export function codeOfFirst({ topics }: OfPartitions): number {
  return topics[0]!.partitions[0]!.errorCode
}
