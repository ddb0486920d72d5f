import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import type { MarkerWriter } from './marker-writer.ts'

const LOOK_MS = 5 * 60_000
/** States in which a coordinator will still send the markers of a transaction. */
const UNFINISHED = ['Ongoing', 'PrepareCommit', 'PrepareAbort']

/** A transaction in one partition that no marker will end. `first`: the offset of its first record. */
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
  readonly lookMs?: number | undefined
  /** Called once for each transaction that needs an operator. */
  readonly found: (transaction: LostTransaction) => void
}

/**
 * Finds the transactions that no marker will end, in the partitions that this node leads. Their marker is lost, or
 * `__transaction_state` has lost them. Consumers that want only committed records wait behind them.
 *
 * A coordinator that knows the outcome gives it. Otherwise an operator must: the transaction may be committed in
 * other partitions, so it is never aborted on a guess.
 */
export class LostTransactions {
  readonly #parts: LostTransactionsParts
  /** Names of the transactions that no coordinator had under way at the last look. */
  #suspects: ReadonlySet<string> = new Set()
  /** The same for the last two looks. */
  #lost: ReadonlySet<string> = new Set()
  #timer: Timer

  constructor(parts: LostTransactionsParts) {
    this.#parts = parts
    this.#timer = this.#runDueWorkLater()
  }

  stop(): void {
    this.#timer.cancel()
  }

  #runDueWorkLater(): Timer {
    return this.#parts.clock.timer(this.#parts.lookMs ?? LOOK_MS, () => {
      this.#timer = this.#runDueWorkLater()
      void this.runDueWork()
    })
  }

  /** The transactions that wait for an outcome, in all partitions that this node leads. */
  get all(): LostTransaction[] {
    return [...this.#parts.broker.replicas].flatMap(hosted => this.in(hosted))
  }

  in(hosted: LocalPartition): LostTransaction[] {
    const inDoubt = hosted.unendedTransactions().filter(({ isInDoubt }) => isInDoubt)
    return this.#unended(hosted).filter(
      one => this.#lost.has(nameOf(one)) || inDoubt.some(({ first }) => first === one.first),
    )
  }

  /** A transaction is lost at the second look that finds it so. At one look, it may just have ended. */
  async runDueWork(): Promise<void> {
    const unended = [...this.#parts.broker.replicas].flatMap(hosted => this.#unended(hosted))
    const underWay = unended.length === 0 ? new Set() : await this.#underWay(unended)
    if (underWay === null) return

    const suspects = unended.filter(one => !underWay.has(one.producerId) || this.#isInDoubt(one))
    const lost = suspects.filter(one => this.#suspects.has(nameOf(one)))
    const told = this.#lost
    this.#suspects = new Set(suspects.map(nameOf))
    this.#lost = new Set(lost.map(nameOf))

    for (const transaction of lost) {
      const isCommitted = await this.#outcomeOf(transaction)
      if (isCommitted !== null) await this.decide(transaction, isCommitted)
      else if (!told.has(nameOf(transaction))) this.#parts.found(transaction)
    }
  }

  /** Gives a lost transaction its outcome. Resolves with false if that cannot be written now. */
  async decide(transaction: LostTransaction, isCommitted: boolean): Promise<boolean> {
    const { broker, markers } = this.#parts
    const { topic, partition, producerId, producerEpoch, first } = transaction
    const hosted = this.#hostedOf(transaction)
    if (this.#isInDoubt(transaction)) return broker.doubts.decide(hosted!, first, isCommitted)
    // A marker now would end a later transaction of the producer.
    if (hosted?.openTransactionOf(producerId)?.first !== first) return false

    const coordinatorEpoch = hosted.producerStatus(producerId).coordinatorEpoch ?? 0
    const marker = { producerId, producerEpoch, coordinatorEpoch, isCommitted }
    return (await markers.write(topic, partition, marker)) === KAFKA_ERRORS.NONE
  }

  #unended(hosted: LocalPartition): LostTransaction[] {
    const topic = this.#parts.broker.clusterView.image.topicById(hosted.topicId)?.name
    if (topic === undefined || !hosted.isLeader) return []
    return hosted.unendedTransactions().map(({ producerId, epoch, first }) => ({
      topic,
      partition: hosted.id,
      producerId,
      producerEpoch: epoch,
      first,
    }))
  }

  #hostedOf({ topic, partition }: LostTransaction): LocalPartition | undefined {
    const { broker } = this.#parts
    const topicId = broker.clusterView.image.topic(topic)?.id
    return topicId === undefined ? undefined : broker.hosted(topicId, partition)
  }

  #isInDoubt(transaction: LostTransaction): boolean {
    const unended = this.#hostedOf(transaction)?.unendedTransactions() ?? []
    return unended.some(({ isInDoubt, first }) => isInDoubt && first === transaction.first)
  }

  /** Resolves with the producers whose transactions are under way; null: not all coordinators have answered. */
  async #underWay(unended: readonly LostTransaction[]): Promise<ReadonlySet<number> | null> {
    const coordinators = this.#coordinators
    if (coordinators.includes(null)) return null
    const producerIdFilters = [...new Set(unended.map(({ producerId }) => producerId))]
    const request = { stateFilters: UNFINISHED, producerIdFilters, durationFilter: -1 }
    const answers = await Promise.all(
      coordinators.map(id => this.#parts.broker.peerClient.ask(id, messages.listTransactions, request)),
    )
    if (answers.some(answer => answer?.errorCode !== KAFKA_ERRORS.NONE)) return null
    return new Set(answers.flatMap(answer => answer!.transactionStates.map(({ producerId }) => producerId)))
  }

  /** Resolves with whether the transaction was committed; null: no coordinator knows. */
  async #outcomeOf({ producerId, producerEpoch }: LostTransaction): Promise<boolean | null> {
    const { peerClient } = this.#parts.broker
    const asked = this.#coordinators.map(id =>
      peerClient.ask(id, messages.transactionOutcome, { producerId, producerEpoch }),
    )
    return (await Promise.all(asked)).find(answer => answer?.isKnown)?.isCommitted ?? null
  }

  /** Null stands for partitions of `__transaction_state` without a leader. */
  get #coordinators(): (number | null)[] {
    const { image } = this.#parts.broker.clusterView
    return [...new Set((image.topic(TRANSACTIONS_TOPIC)?.rows ?? []).map(row => image.partition(row).leader))]
  }
}

function nameOf({ topic, partition, producerId, first }: LostTransaction): string {
  return `${topic} ${partition} ${producerId} ${first}`
}
