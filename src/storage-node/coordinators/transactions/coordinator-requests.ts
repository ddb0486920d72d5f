import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { partitionOfId, TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { InTransaction } from '../../../shared/protocol/kafka/record-batch.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'

type Producer = InTransaction & { readonly transactionalId: string }
/** Partitions that the coordinator is not told of yet, and its answer. */
type Added = { readonly targets: TopicPartition[]; readonly errorCode: Promise<number> }

/** Requests from leaders of partitions to the coordinators of transactions. All of them resolve with an error code. */
export class CoordinatorRequests {
  readonly #broker: Broker
  /** Partitions that are to be added, by producer. */
  readonly #added = new Map<string, Added>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Asks whether the partition is a part of the transaction. */
  verify(producer: Producer, target: TopicPartition): Promise<number> {
    return this.#ask(producer, [target], true)
  }

  /** Adds the partition to the transaction. Partitions that one request writes to are added together, since each addition commits a record. */
  add(producer: Producer, target: TopicPartition): Promise<number> {
    const name = `${producer.producerId} ${producer.producerEpoch} ${producer.transactionalId}`
    const added = this.#added.get(name) ?? this.#addSoon(name, producer)
    added.targets.push(target)
    return added.errorCode
  }

  /** Asks the coordinator when this turn of the event loop has named all partitions. */
  #addSoon(name: string, producer: Producer): Added {
    const targets: TopicPartition[] = []
    const errorCode = Promise.resolve().then(() => {
      this.#added.delete(name)
      return this.#ask(producer, targets, false)
    })
    const added = { targets, errorCode }
    this.#added.set(name, added)
    return added
  }

  async #ask(producer: Producer, targets: readonly TopicPartition[], verifyOnly: boolean): Promise<number> {
    const coordinator = this.#coordinatorOf(producer.transactionalId)
    if (coordinator === null) return KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE

    const byTopic = Map.groupBy(targets, ({ topic }) => topic)
    const topics = Array.from(byTopic, ([name, some]) => ({
      name,
      partitions: some.map(({ partition }) => partition),
    }))
    const answer = await this.#broker.peerClient.ask(coordinator, messages.verifyTransaction, {
      transactionalId: '',
      producerId: -1,
      producerEpoch: -1,
      topics: [],
      transactions: [{ ...producer, verifyOnly, topics }],
    })

    if (answer === null) return KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE
    // All partitions have the same error code.
    return answer.transactions[0]!.topics[0]!.partitions[0]!.errorCode
  }

  #coordinatorOf(transactionalId: string): number | null {
    const { image } = this.#broker.clusterView
    const rows = image.topic(TRANSACTIONS_TOPIC)?.rows ?? []
    const row = rows[partitionOfId(transactionalId, Math.max(1, rows.length))]
    return row === undefined ? null : image.partition(row).leader
  }
}
