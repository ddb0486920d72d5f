import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import type { KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import { violated } from '../invariants/violation.ts'
import type { KafkaClient } from './kafka-client.ts'

const ALL = -1
const TIMEOUT_MS = 2_500
/** Probability that a writer misses an acknowledgement. So a new leader is often sent a batch that it has. */
const MISSED = 0.3
/** Writers name themselves, with ids that the controller does not reach in a run. */
const FIRST_PRODUCER_ID = 1_000_000_000

export type WriterParts = {
  readonly client: KafkaClient
  readonly chance: Chance
  readonly topic: string
  readonly partitions: number
  readonly thinkMs: number
  /** Returns a record whose value no other has. */
  readonly record: () => KeyAndValue
}

/** An idempotent producer (KIP-98). It sends each batch until it is acknowledged. */
export class Writer {
  readonly #parts: WriterParts
  /** The sequence of the next batch, by partition. */
  readonly #sequences = new Map<number, number>()
  /** The batch that is not acknowledged yet, by partition. */
  readonly #open = new Map<number, Buffer>()
  stopped = false

  constructor(parts: WriterParts) {
    this.#parts = parts
  }

  async run(): Promise<void> {
    const { client, chance, partitions, thinkMs } = this.#parts
    while (!this.stopped) {
      const partition = chance.between(0, partitions - 1)
      const batch = this.#open.get(partition) ?? this.#nextBatch(partition)
      this.#open.set(partition, batch)

      if ((await this.#send(partition, batch)) && !chance.happens(MISSED)) this.#open.delete(partition)
      await client.sleep(chance.exponential(thinkMs))
    }
  }

  #nextBatch(partition: number): Buffer {
    const { client, record } = this.#parts
    const baseSequence = this.#sequences.get(partition) ?? 0
    this.#sequences.set(partition, baseSequence + 1)

    const producer = { producerId: FIRST_PRODUCER_ID + client.id, producerEpoch: 0 }
    return batchWith([record()], { timestamp: client.epoch, producer, baseSequence })
  }

  /** Resolves with whether the batch was acknowledged. */
  async #send(partition: number, records: Buffer): Promise<boolean> {
    const { client, topic } = this.#parts
    const topics = [{ name: topic, partitions: [{ index: partition, records }] }]
    const request = { transactionalId: null, acks: ALL, timeoutMs: TIMEOUT_MS, topics }
    const answer = await client.ask({ topic, partition }, produce, 9, request)
    const code = answer?.topics[0]?.partitions[0]?.errorCode

    if (code === KAFKA_ERRORS.OUT_OF_ORDER_SEQUENCE_NUMBER)
      violated(
        'P10',
        `${topic}/${partition} refuses the sequence of client ${client.id}, which has left out none`,
      )
    return code === KAFKA_ERRORS.NONE
  }
}
