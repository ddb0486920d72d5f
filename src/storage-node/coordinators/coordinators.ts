import type { Clock } from '../../shared/io/clock.ts'
import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from '../../shared/metadata/internal-topics.ts'
import type { ProducerIdBlock } from '../../shared/protocol/rest/producer-id-schemas.ts'
import type { Broker } from '../broker/broker.ts'
import { GroupCoordinator } from './groups/group-coordinator.ts'
import type { OnRebalance } from './groups/group-members.ts'
import { ProducerIds } from './producer-ids.ts'
import type { LostTransaction } from './transactions/lost-transactions.ts'
import { LostTransactions } from './transactions/lost-transactions.ts'
import { MarkerWriter } from './transactions/marker-writer.ts'
import { TransactionCoordinator } from './transactions/transaction-coordinator.ts'
import { WriteCheck } from './transactions/write-check.ts'

export type CoordinatorsParts = {
  readonly broker: Broker
  /** Clock by which members and transactions grow old. */
  readonly clock: Clock
  readonly uuid: () => string
  /** Resolves with null when the controller gives none now. */
  readonly allocateProducerIds: () => Promise<ProducerIdBlock | null>
  /** Creates an internal topic, if there is none. Resolves when that was tried. */
  readonly createTopic: (name: string) => Promise<void>
  /** Called for each new group or transactional id that is refused. */
  readonly full?: (kind: 'group' | 'transactional id', id: string) => void
  readonly onRebalance?: OnRebalance | undefined
  /** Called once for each transaction that needs an operator. */
  readonly transactionLost: (transaction: LostTransaction) => void
}

export type CoordinatorsOptions = {
  /** The first members of a consumer group wait this long for others. */
  readonly groupDelayMs: number
  /** Interval of heartbeats, for members of groups whose partitions the coordinator shares out. */
  readonly groupHeartbeatMs: number
  /** Most groups, and most transactional ids. Left out: any number. */
  readonly coordinatedMax?: number
  /** Memory for the unfinished jobs of the share groups that are coordinated here. Left out: any amount. */
  readonly jobBytesMax?: number | undefined
  /** Logs are rewritten from this size on; left out: 1 MiB. */
  readonly logBytesMin?: number | undefined
  /** Time between two looks for lost transactions; left out: five minutes. */
  readonly lostLookMs?: number | undefined
}

/** Everything that a storage node coordinates. */
export type Coordinators = {
  readonly producerIds: ProducerIds
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  readonly writeCheck: WriteCheck
  readonly markers: MarkerWriter
  readonly lostTransactions: LostTransactions
  stop(): void
}

/** Entry point of this module: puts the coordinators of a storage node together, and lets them answer other nodes. */
export function startCoordinators(options: CoordinatorsOptions, parts: CoordinatorsParts): Coordinators {
  const { groupDelayMs, groupHeartbeatMs, logBytesMin, lostLookMs } = options
  const { broker, clock, uuid, createTopic } = parts

  const { coordinatedMax: max = Number.POSITIVE_INFINITY } = options
  const producerIds = new ProducerIds(parts.allocateProducerIds)
  const groups = new GroupCoordinator({
    broker,
    clock,
    uuid,
    logBytesMin,
    limit: { max, refused: id => parts.full?.('group', id) },
    onRebalance: parts.onRebalance,
    jobBytesMax: options.jobBytesMax,
    initialDelayMs: groupDelayMs,
    heartbeatMs: groupHeartbeatMs,
    createTopic: () => createTopic(GROUPS_TOPIC),
  })
  const transactions = new TransactionCoordinator({
    broker,
    clock,
    producerIds,
    logBytesMin,
    limit: { max, refused: id => parts.full?.('transactional id', id) },
    createTopic: () => createTopic(TRANSACTIONS_TOPIC),
  })

  const markers = new MarkerWriter(broker, groups)
  markers.serve()
  const lostTransactions = new LostTransactions({
    broker,
    clock,
    markers,
    lookMs: lostLookMs,
    found: parts.transactionLost,
  })

  return {
    producerIds,
    groups,
    transactions,
    markers,
    lostTransactions,
    writeCheck: new WriteCheck(broker),
    stop() {
      lostTransactions.stop()
      groups.stop()
      transactions.stop()
    },
  }
}
