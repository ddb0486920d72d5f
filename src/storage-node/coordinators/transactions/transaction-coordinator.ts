import type { Clock } from '../../../shared/io/clock.ts'
import { TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import type { addPartitionsToTxn } from '../../../shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import type { listTransactions } from '../../../shared/protocol/kafka/apis/transactions.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import {
  outcomeOf,
  type Partitions,
  TRANSACTION_STATES,
  type Transaction,
} from '../../transactions/transaction.ts'
import { compiledPattern } from '../groups/topic-pattern.ts'
import type { ProducerIds } from '../producer-ids.ts'
import { CoordinatorLog } from '../runtime/coordinator-log.ts'
import type { IdLimit, ShardError } from '../runtime/shards.ts'
import { Shards } from '../runtime/shards.ts'
import { MarkerSender } from './marker-sender.ts'
import { TRANSACTION_CODEC } from './stored-transactions.ts'
import { TransactionShard } from './transaction-shard.ts'

export type TransactionCoordinatorParts = {
  readonly broker: Broker
  readonly clock: Clock
  readonly producerIds: ProducerIds
  /** Creates the topic, if there is none. Resolves when that was tried. */
  readonly createTopic: () => Promise<void>
  readonly limit?: IdLimit | undefined
  /** Logs are rewritten from this size on; left out: 1 MiB. */
  readonly logBytesMin?: number | undefined
}

const STATES: ReadonlySet<string> = new Set([...TRANSACTION_STATES, 'Dead', 'PrepareEpochFence'])

type Asked = RequestOf<typeof addPartitionsToTxn>['transactions'][number]

/** The transactions that this node coordinates: those whose partitions of `__transaction_state` it leads. */
export class TransactionCoordinator extends Shards<TransactionShard> {
  readonly #clock: Clock

  constructor({ broker, clock, producerIds, createTopic, logBytesMin, limit }: TransactionCoordinatorParts) {
    const markers = new MarkerSender(broker, clock)
    const clonedAt = (): number | undefined => broker.clusterView.image.cluster.tiers?.clone?.clonedAt
    const make = (hosted: LocalPartition, mayAdd: (id: string) => boolean): TransactionShard => {
      const log = new CoordinatorLog(hosted, TRANSACTION_CODEC, clock, logBytesMin)
      return new TransactionShard({ log, clock, producerIds, markers, mayAdd, clonedAt })
    }
    super({ broker, clock, topic: TRANSACTIONS_TOPIC, make, createTopic, limit })
    this.#clock = clock

    broker.peers.serve(messages.verifyTransaction, async ({ transactions }) => ({
      throttleTimeMs: 0,
      errorCode: KAFKA_ERRORS.NONE,
      topics: [],
      transactions: await Promise.all(transactions.map(asked => this.#answer(asked))),
    }))
    broker.peers.serve(messages.listTransactions, request => this.list(request))
    broker.peers.serve(messages.transactionOutcome, async owner => {
      const all = this.loaded.flatMap(shard => [...shard.transactions()])
      const outcome = all.map(([, transaction]) => outcomeOf(transaction, owner)).find(one => one !== null)
      return { isKnown: outcome !== undefined, isCommitted: outcome === 'commit' }
    })
  }

  /** Like {@link shardOf}, for the request of a producer. */
  shardFor(id: string): Promise<TransactionShard | ShardError | 'INVALID_REQUEST'> {
    return id === '' ? Promise.resolve('INVALID_REQUEST') : this.shardOf(id)
  }

  /** Lists the transactions that this node coordinates, as Kafka's clients ask for them. */
  async list({
    stateFilters,
    producerIdFilters,
    durationFilter,
    transactionalIdPattern,
  }: RequestOf<typeof listTransactions>) {
    const pattern = transactionalIdPattern ? compiledPattern(transactionalIdPattern) : undefined
    if (pattern === null)
      return {
        throttleTimeMs: 0,
        errorCode: KAFKA_ERRORS.INVALID_REGULAR_EXPRESSION,
        unknownStateFilters: [],
        transactionStates: [],
      }

    const shards = await this.shards()
    const openSince = this.#clock.epoch() - durationFilter
    const isWanted = ({ state, producerId, startedAt }: Transaction): boolean =>
      (stateFilters.length === 0 || stateFilters.includes(state)) &&
      (producerIdFilters.length === 0 || producerIdFilters.includes(producerId)) &&
      (durationFilter < 0 || state === 'Empty' || startedAt < openSince)

    return {
      throttleTimeMs: 0,
      errorCode: shards === null ? KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS : KAFKA_ERRORS.NONE,
      unknownStateFilters: stateFilters.filter(state => !STATES.has(state)),
      transactionStates: (shards ?? [])
        .flatMap(shard => [...shard.transactions()])
        .filter(([id, transaction]) => isWanted(transaction) && pattern?.matches(id) !== false)
        .map(([transactionalId, { producerId, state }]) => ({
          transactionalId,
          producerId,
          transactionState: state,
        })),
    }
  }

  async #answer(asked: Asked) {
    const { transactionalId, topics } = asked
    const error = await this.#faultOf(asked)
    const errorCode = error === null ? KAFKA_ERRORS.NONE : KAFKA_ERRORS[error]
    return {
      transactionalId,
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(partitionIndex => ({ partitionIndex, errorCode })),
      })),
    }
  }

  async #faultOf({ transactionalId: id, verifyOnly, topics, ...owner }: Asked) {
    const shard = await this.shardFor(id)
    if (typeof shard === 'string') return shard
    const partitions = partitionsOf(topics)
    return verifyOnly ? shard.writeFault(id, owner, partitions) : shard.extend(id, owner, partitions)
  }
}

export function partitionsOf(
  topics: readonly { readonly name: string; readonly partitions: readonly number[] }[],
): Partitions {
  return new Map(topics.map(({ name, partitions }) => [name, new Set(partitions)]))
}
