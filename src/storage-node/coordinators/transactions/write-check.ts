import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { InTransaction } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Broker, Led } from '../../broker/broker.ts'
import { CoordinatorRequests } from './coordinator-requests.ts'

const UNCHECKED_MAX = 10_000
const FINAL: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.INVALID_REQUEST,
  KAFKA_ERRORS.INVALID_TXN_STATE,
  KAFKA_ERRORS.INVALID_PRODUCER_ID_MAPPING,
  KAFKA_ERRORS.PRODUCER_FENCED,
])

/** A producer that writes within a transaction. */
export type Writer = InTransaction & {
  readonly transactionalId: string
  /** True: the producer has not told the coordinator of the partition, which becomes a part of the transaction now (`transaction.version` 2). */
  readonly addsPartition: boolean
}

/**
 * Asks the coordinator before a transaction begins in a partition that this node leads (KIP-890). A request that was held up may come after its
 * transaction has ended. It would begin one that nobody ends.
 */
export class WriteCheck {
  readonly #coordinators: CoordinatorRequests
  /** Checks that are under way, by partition and producer. Writes that need the same check share it, and are answered in order. */
  readonly #asking = new Map<string, Promise<number>>()
  /** The lowest sequences of the writes whose check has failed. */
  readonly #unchecked = new BoundedMap<string, number>(UNCHECKED_MAX)

  constructor(broker: Broker) {
    this.#coordinators = new CoordinatorRequests(broker)
  }

  /**
   * Checks a write. Returns null if the producer's transaction is open here already. Else the coordinator is asked, and the promise resolves with an
   * error code. `sequence`: the number that the producer gave to the first record; -1: it does not number them.
   */
  begin(led: Led, writer: Writer, sequence = -1): Promise<number> | null {
    const open = led.hosted.openTransactionOf(writer.producerId)
    if (open?.epoch === writer.producerEpoch) return null
    // Only a producer that adds partitions gets a new epoch before its last transaction has ended everywhere. The coordinator waits for that.
    if (open !== undefined && !writer.addsPartition)
      return Promise.resolve(KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)
    const name = `${led.topic.id} ${led.hosted.id} ${writer.producerId} ${writer.producerEpoch}`
    const asking = this.#asking.get(name) ?? this.#check(led, writer).finally(() => this.#asking.delete(name))
    this.#asking.set(name, asking)
    return asking.then(errorCode => this.#inOrder(name, sequence, errorCode))
  }

  async #check({ topic, hosted }: Led, writer: Writer): Promise<number> {
    const before = hosted.producerStatus(writer.producerId).markers
    const target = { topic: topic.name, partition: hosted.id }
    const errorCode = writer.addsPartition
      ? await this.#coordinators.add(writer, target)
      : await this.#coordinators.verify(writer, target)
    if (errorCode !== KAFKA_ERRORS.NONE) return errorCode

    // The transaction that the coordinator has confirmed may have ended here meanwhile.
    const { epoch, markers } = hosted.producerStatus(writer.producerId)
    if (epoch > writer.producerEpoch) return KAFKA_ERRORS.PRODUCER_FENCED
    if (writer.addsPartition) return errorCode
    const hasEnded = markers !== before && hosted.openTransactionOf(writer.producerId) === undefined
    return hasEnded ? KAFKA_ERRORS.INVALID_TXN_STATE : errorCode
  }

  /**
   * Keeps writes in order after a failed check. The producer sends the failed write again. Writes that it sent after it must not come first: then the
   * failed one would never be taken.
   */
  #inOrder(name: string, sequence: number, errorCode: number): number {
    const first = this.#unchecked.get(name) ?? sequence
    if (errorCode === KAFKA_ERRORS.NONE) {
      if (sequence > first) return KAFKA_ERRORS.OUT_OF_ORDER_SEQUENCE_NUMBER
      this.#unchecked.delete(name)
      return errorCode
    }

    this.#unchecked.delete(name)
    // A write that is refused for good does not come again.
    if (FINAL.has(errorCode)) return errorCode
    this.#unchecked.set(name, Math.min(first, sequence))
    return errorCode
  }
}
