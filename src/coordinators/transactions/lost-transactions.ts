import type { Broker } from '../../broker/broker.ts'
import type { Clock, Timer } from '../../io/clock.ts'
import { TRANSACTIONS_TOPIC } from '../../metadata/internal-topics.ts'
import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import type { MarkerWriter } from './marker-writer.ts'
import { LIST } from './transaction-coordinator.ts'

const LOOK_MS = 5 * 60_000

/** A transaction that is open in one partition. `first`: the offset of its first record. */
export type LostTransaction = {
  readonly topic: string
  readonly partition: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly first: number
}

export type LostTransactionsParts = {
  readonly broker: Broker
  readonly clock: Clock
  readonly markers: Pick<MarkerWriter, 'write'>
  readonly aborted: (transaction: LostTransaction) => void
}

/**
 * Aborts transactions that no coordinator knows any more, because `__transaction_state` has lost records. Otherwise consumers that want
 * only committed records would wait behind them for ever. A coordinator that exists knows each transaction until it has ended in all
 * partitions.
 */
export class LostTransactions {
  readonly #parts: LostTransactionsParts
  /** Names of the transactions that nobody knew at the last look. */
  #unknown: ReadonlySet<string> = new Set()
  #timer: Timer

  constructor(parts: LostTransactionsParts) {
    this.#parts = parts
    this.#timer = this.#lookLater()
  }

  #lookLater(): Timer {
    return this.#parts.clock.timer(LOOK_MS, () => {
      this.#timer = this.#lookLater()
      void this.look()
    })
  }

  /** Aborts what nobody has known at two looks in a row: between two coordinators, a transaction may be unknown for a moment. */
  async look(): Promise<void> {
    const open = this.#open()
    const known = open.length === 0 ? new Set() : await this.#coordinated(open)
    if (known === null) return
    const unknown = new Map(open.filter(one => !known.has(one.producerId)).map(one => [nameOf(one), one]))
    const lost = [...unknown].filter(([name]) => this.#unknown.has(name))
    this.#unknown = new Set(unknown.keys())
    for (const [, transaction] of lost) await this.#abort(transaction)
  }

  /** Returns the transactions that are open in partitions that this node leads. */
  #open(): LostTransaction[] {
    const { replicas, place } = this.#parts.broker
    return [...replicas].flatMap(held => {
      const topic = place.image.topicById(held.topicId)?.name
      if (topic === undefined || !held.replica.isLeader || !held.hasLog) return []
      return held.log.transactions.state.open.map(([producerId, { first, epoch: producerEpoch }]) => ({
        topic,
        partition: held.id,
        producerId,
        producerEpoch,
        first,
      }))
    })
  }

  /** Resolves with the producers whose transactions some coordinator knows; null: not all coordinators have answered. */
  async #coordinated(open: readonly LostTransaction[]): Promise<ReadonlySet<number> | null> {
    const { peers, place } = this.#parts.broker
    const { image } = place
    const leaders = (image.topic(TRANSACTIONS_TOPIC)?.rows ?? []).map(row => image.partition(row).leader)
    if (leaders.includes(null)) return null
    const producerIdFilters = [...new Set(open.map(({ producerId }) => producerId))]
    const request = { stateFilters: [], producerIdFilters, durationFilter: -1 }
    const asked = Array.from(new Set(leaders), leader => LIST.ask(peers, leader!, request))
    const answers = await Promise.all(asked)
    if (answers.some(answer => answer?.errorCode !== KAFKA_ERRORS.NONE)) return null
    return new Set(answers.flatMap(answer => answer!.transactionStates.map(({ producerId }) => producerId)))
  }

  async #abort(transaction: LostTransaction): Promise<void> {
    const { broker, markers, aborted } = this.#parts
    const { topic, partition, producerId, producerEpoch } = transaction
    const topicId = broker.place.image.topic(topic)?.id
    const held = topicId === undefined ? undefined : broker.held(topicId, partition)
    const { coordinatorEpoch = 0 } = held?.log.producers.of(producerId) ?? {}
    const marker = { producerId, producerEpoch, coordinatorEpoch, isCommitted: false }
    const errorCode = await markers.write(topic, partition, marker)
    if (errorCode === KAFKA_ERRORS.NONE) aborted(transaction)
  }

  stop(): void {
    this.#timer.cancel()
  }
}

function nameOf({ topic, partition, producerId, first }: LostTransaction): string {
  return `${topic} ${partition} ${producerId} ${first}`
}
