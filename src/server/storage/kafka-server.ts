import type { KafkaContext } from '../../api/kafka/handler.ts'
import { KafkaApi, type KafkaGate, mayOverlap } from '../../api/kafka/kafka-api.ts'
import { LeaderClient } from '../../api/kafka/leader-client.ts'
import type { RecordAccess } from '../../api/records/record-access.ts'
import { TopicWriter } from '../../api/records/topic-writer.ts'
import { FatalError, messageOf } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import { ProducerIds } from '../../coordinators/producer-ids.ts'
import { type LostTransaction, LostTransactions } from '../../coordinators/transactions/lost-transactions.ts'
import { MarkerWriter } from '../../coordinators/transactions/marker-writer.ts'
import { TransactionCoordinator } from '../../coordinators/transactions/transaction-coordinator.ts'
import { WriteCheck } from '../../coordinators/transactions/write-check.ts'
import type { Clock } from '../../io/clock.ts'
import { connectionsMax } from '../../io/descriptors.ts'
import { nodeRandom } from '../../io/node-random.ts'
import type { RequestServer } from '../../io/request-server.ts'
import type { Sockets } from '../../io/sockets.ts'
import type { Listener } from '../../metadata/broker.ts'
import { RECORDS_ARE_HELD } from '../../metadata/features.ts'
import {
  GROUPS_TOPIC,
  INTERNAL_PARTITIONS,
  INTERNAL_REPLICAS,
  internalMinIsr,
  TRANSACTIONS_TOPIC,
} from '../../metadata/internal-topics.ts'
import type { StorageNode } from '../../storage-node/storage-node.ts'
import type { Log } from '../log/logger.ts'
import type { Exposition } from '../metrics/exposition.ts'
import { groupMetrics } from '../metrics/groups.ts'
import { kafkaMetrics } from '../metrics/kafka.ts'
import type { KafkaListener } from './kafka-listeners.ts'

const MIB = 1024 * 1024
const REQUEST_BYTES_MAX = 100 * MIB
const MEMORY_BYTES_MAX = 256 * MIB

export type KafkaServerOptions = {
  readonly listeners: readonly KafkaListener[]
  /** The first members of a consumer group wait this long for others. */
  readonly groupDelayMs: number
  /** Interval of heartbeats, for members of groups whose partitions the coordinator shares out. */
  readonly groupHeartbeatMs: number
  /** Set when topics that clients name are created if there are none. */
  readonly createsTopics: boolean
}

export type KafkaParts = {
  readonly clock: Clock
  /** Clock by which members and transactions grow old. */
  readonly ages: Clock
  readonly sockets: Sockets
  readonly node: StorageNode
  /** Number of storage nodes that the cluster is configured with. */
  readonly storageNodes: number
  readonly broker: Broker
  readonly disk: KafkaContext['disk']
  readonly quorum: KafkaContext['quorum']
  readonly gate?: KafkaGate | undefined
  readonly onBug: (error: unknown, name: string) => void
  readonly log: Log
  readonly scrape: Exposition
}

/** The ports at which a storage node serves Kafka's clients. */
export type KafkaServer = {
  /** Addresses at which clients reach them. */
  readonly listeners: readonly Listener[]
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Reads and writes records for REST. */
  readonly records: RecordAccess
  stop(): Promise<void>
}

export async function startKafkaServer(
  { listeners, groupDelayMs, groupHeartbeatMs, createsTopics }: KafkaServerOptions,
  { sockets, clock, ages, node, storageNodes, broker, disk, quorum, gate, onBug, log, scrape }: KafkaParts,
): Promise<KafkaServer> {
  const server = sockets.requestServer(
    {
      requestBytesMax: REQUEST_BYTES_MAX,
      memoryBytesMax: MEMORY_BYTES_MAX,
      connectionsMax: connectionsMax(),
      mayOverlap,
    },
    clock,
    (request, from, tookEffect) => api.answer(request, from, tookEffect),
  )

  const producerIds = new ProducerIds(() => node.controller.allocateProducerIds())
  const groups = new GroupCoordinator({
    broker,
    clock: ages,
    initialDelayMs: groupDelayMs,
    heartbeatMs: groupHeartbeatMs,
    uuid: nodeRandom.uuid,
    createTopic: () => createInternalTopic(GROUPS_TOPIC, node, storageNodes),
  })

  const transactions = new TransactionCoordinator({
    broker,
    clock: ages,
    producerIds,
    createTopic: () => createInternalTopic(TRANSACTIONS_TOPIC, node, storageNodes),
  })
  const markers = new MarkerWriter(broker, groups)
  markers.serve()
  const lost = new LostTransactions({
    broker,
    clock: ages,
    markers,
    aborted: event => log('warn', 'transaction.lost', lostText(event), event),
  })
  const writeCheck = new WriteCheck(broker)

  const api = new KafkaApi(
    {
      broker,
      producerIds,
      groups,
      transactions,
      writeCheck,
      controller: node.controller,
      createsTopics,
      memory: server,
      disk,
      quorum,
      recordsFromLevel: RECORDS_ARE_HELD,
    },
    onBug,
    gate,
  )
  const client = new LeaderClient(broker, api)
  client.serve()
  const writer = new TopicWriter(client, () => producerIds.next())

  const listening = await Promise.all(listeners.map(listener => listen(server, listener)))
  kafkaMetrics(scrape, { api, server })
  groupMetrics(scrape, groups)

  return {
    listeners: listening,
    groups,
    transactions,
    records: { client, writer },
    async stop() {
      lost.stop()
      groups.stop()
      transactions.stop()
      await server.close()
    },
  }
}

function lostText({ topic, partition, producerId }: LostTransaction): string {
  return `aborted the transaction of producer ${producerId} in partition ${partition} of ${topic}: no coordinator knows it any more`
}

/** Opens a port. Returns the address that clients are told. */
async function listen(server: RequestServer, listener: KafkaListener): Promise<Listener> {
  const { name, host, port, advertised } = listener
  const listens = await server.listen(listener).catch((error: unknown) => {
    throw new FatalError(
      `cannot serve Kafka's protocol at ${host}:${port} (${messageOf(error)}); --kafka-port or --listeners says where`,
    )
  })
  return { name, host: advertised.host, port: advertised.port ?? listens }
}

/** Small, because records that are not needed any more are deleted by segments. */
const INTERNAL_SEGMENT_BYTES = 4 * MIB

/** Creates an internal topic as Kafka does. In a cluster that is just starting it does nothing until all nodes that are to have replicas have registered. */
async function createInternalTopic(
  topicName: string,
  { image, controller }: StorageNode,
  storageNodes: number,
): Promise<void> {
  if (image.cluster.features['metadata.version']! < RECORDS_ARE_HELD) return

  const all = image.brokers().map(({ brokerId }) => brokerId)
  const replicationFactor = Math.min(INTERNAL_REPLICAS, Math.max(storageNodes, all.length))
  if (all.length < replicationFactor) return

  const config = {
    'cleanup.policy': 'compact',
    'min.insync.replicas': String(internalMinIsr(replicationFactor)),
    'segment.bytes': String(INTERNAL_SEGMENT_BYTES),
  }
  const live = all.filter(image.isActive)
  const where =
    live.length >= replicationFactor
      ? { numPartitions: INTERNAL_PARTITIONS, replicationFactor }
      : { assignments: listsWithAbsent(live, all, replicationFactor) }

  // If this fails, the caller asks again.
  await controller.change({ method: 'POST', path: '/topics', body: { topicName, config, ...where } })
}

/** Gives replicas to nodes that are away too. They copy when they are back, so groups need not wait for them. */
function listsWithAbsent(live: readonly number[], all: readonly number[], replicas: number): number[][] {
  const absent = all.filter(brokerId => !live.includes(brokerId))
  return Array.from({ length: INTERNAL_PARTITIONS }, (_, partition) =>
    [...turned(live, partition), ...turned(absent, partition)].slice(0, replicas),
  )
}

function turned(list: readonly number[], by: number): number[] {
  const first = by % Math.max(1, list.length)
  return [...list.slice(first), ...list.slice(0, first)]
}
