import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { listen } from '../../api/http/app.ts'
import { RequestMeasures } from '../../api/http/request-measures.ts'
import type { KafkaGate } from '../../api/kafka/kafka-api.ts'
import { storageApi, storageSessionApi } from '../../api/rest/storage-api.ts'
import type { StorageContext } from '../../api/rest/storage-context.ts'
import { Broker, type BrokerParts } from '../../broker/broker.ts'
import { KeptLogs } from '../../broker/cleanup/kept-logs.ts'
import type { Coordinators } from '../../coordinators/coordinators.ts'
import { startCoordinators } from '../../coordinators/coordinators.ts'
import type { LostTransaction } from '../../coordinators/transactions/lost-transactions.ts'
import type { Clock } from '../../io/clock.ts'
import type { HttpClient } from '../../io/http-client.ts'
import { CONTROLLER_SESSION, REPLICATION_SESSION } from '../../io/session.ts'
import type { SessionNetwork } from '../../io/session-network.ts'
import type { World } from '../../io/world.ts'
import { PRODUCER_IDS_ARE_GIVEN } from '../../metadata/features.ts'
import type { Rewriter } from '../../records/compaction/rewriter.ts'
import type { Records } from '../../records/records.ts'
import type { LogOwner, RecordsEvents } from '../../records/records-parts.ts'
import { LastRegistration } from '../../storage-node/last-registration.ts'
import { MetadataClient } from '../../storage-node/metadata-client.ts'
import { StorageNode } from '../../storage-node/storage-node.ts'
import { watchClosings } from '../closed-connections.ts'
import { front } from '../front.ts'
import { listeningAt, tellIfAlone } from '../listening.ts'
import { coordinatorMetrics } from '../metrics/coordinators.ts'
import { recordsMetrics } from '../metrics/kafka.ts'
import { partitionLogMetrics } from '../metrics/partition-logs.ts'
import { storageMetrics } from '../metrics/storage-metrics.ts'
import type { NodeSetup } from '../node-setup.ts'
import { keySource, keysText, reloadClusterKey } from '../options/cluster-key.ts'
import type { Options } from '../options/options.ts'
import type { Server } from '../process.ts'
import { VERSION } from '../version.ts'
import { createInternalTopic } from './internal-topics.ts'
import { kafkaListeners, warnOfOpenListeners } from './kafka-listeners.ts'
import { type KafkaServer, startKafkaServer } from './kafka-server.ts'
import { quorumAt } from './quorum-view.ts'
import { RecordsSpace } from './records-space.ts'
import { brokerLogger } from './storage-events.ts'
import type { TopicNames } from './storage-records.ts'
import { logMissing, recordsFolder, recordsLogger, recoverRecords } from './storage-records.ts'

export type StorageParts = World & {
  /** {@link BrokerParts.ages} */
  readonly ages?: Clock
  /** Called when the node cannot go on. */
  readonly fatal: (error: unknown) => void
  readonly gate?: KafkaGate
  /** {@link BrokerParts.rewriter} */
  readonly rewriter?: Rewriter
}

/** Parts of a storage node that others in this process may use. */
export type StorageServer = Server & {
  readonly broker: Broker
  readonly coordinators: Coordinators
  readonly kafka: KafkaServer
}

/** Builds a storage node from its options and starts it. */
export async function startStorageServer(
  options: Options,
  setup: NodeSetup,
  parts: StorageParts,
): Promise<StorageServer> {
  const { services, self, key, log, folder, lock, diskSpace } = setup
  const { disk, asyncDisk, sockets, clock, ages = clock, fatal, gate, rewriter } = parts
  const listeners = kafkaListeners(options, self)
  const common = front(options, services, log)
  const onBug = (error: unknown, url: string): void => common.onBug(error, { method: 'SESSION', url })

  // Records are recovered before the node registers: the registration says whether everything is there.
  const recordsIn = recordsFolder(folder)
  const registration = new LastRegistration(disk, folder, recordsIn)
  const losses: (readonly LogOwner[] | null)[] = []
  const lost: RecordsEvents['lost'] = logs => {
    registration.lost(logs)
    losses.push(logs)
  }
  const records = await recoverRecords(recordsIn, { disk: asyncDisk, clock, ages, log, lost, fatal })

  const http = sockets.http()
  const node = newStorageNode(options, setup, { ...parts, records, registration, http })
  await node.load()
  const nameOf: TopicNames = topicId => node.image.topicById(topicId)?.name
  for (const logs of losses) logMissing(log, logs, nameOf)

  const replication = sockets.sessions(key, REPLICATION_SESSION)
  const broker = new Broker({
    place: node,
    records,
    clock,
    ages,
    dialer: replication,
    events: recordsLogger(log, nameOf),
    keptLogs: new KeptLogs({ disk, folder: recordsIn, records }),
    ...(rewriter === undefined ? {} : { rewriter }),
  })
  const freeBytesMin = options.freeBytesMin!
  const space = new RecordsSpace({ folder: recordsIn, freeBytesMin }, { disk, clock, log }, broker)

  const requests = new RequestMeasures()
  const scrape = storageMetrics(self.id, node, requests)
  const onClosing = watchClosings(log, clock, scrape)
  recordsMetrics(scrape, records)
  partitionLogMetrics(scrape, broker)

  const coordinators = startCoordinators(
    { groupDelayMs: options.groupDelayMs!, groupHeartbeatMs: options.groupHeartbeatMs! },
    {
      broker,
      clock: ages,
      uuid: parts.random.uuid,
      allocateProducerIds: () => node.controller.allocateProducerIds(),
      createTopic: name => createInternalTopic(name, node, services.storage.length),
      transactionLost: event => log('error', 'transaction.lost', lostTransactionText(event), event),
    },
  )
  coordinatorMetrics(scrape, coordinators)

  const kafka = await startKafkaServer(
    { listeners, createsTopics: options.autoCreateTopics === 'true' },
    {
      sockets,
      clock,
      node,
      broker,
      coordinators,
      gate,
      onBug,
      onClosing,
      scrape,
      disk: { folder: recordsIn, space: diskSpace },
      quorum: () => quorumAt(node.controller.url, { http, key, clock, nodes: services.metadata }),
    },
  )

  const context = { broker: node, key, clock, ...recordsContext(broker, coordinators, kafka) }
  const sessionApi = storageSessionApi(context, onBug)
  const app = await storageApi(context, { ...common, requests, scrape, onClosing })
  acceptReplicas(app, replication, broker)
  await listen(app, options.host ?? self.host, options.port ?? self.port)

  logStart(setup, app, kafka)
  void warnOfOpenListeners(listeners, log)
  void tellIfAlone(app, self, services, log)
  node.start({
    listeners: () => kafka.listeners,
    respond: (name, body) => sessionApi.answer(name, body, null),
    changed() {
      broker.metadataChanged()
      const level = node.image.cluster.features['metadata.version']!
      if (node.serves && level >= PRODUCER_IDS_ARE_GIVEN) coordinators.producerIds.stockUp()
    },
    recordsFault: () => space.fault,
  })

  return {
    broker,
    coordinators,
    kafka,
    reload: () => reloadClusterKey(key, options, log),
    async stop() {
      // Other brokers lead before this one stops serving.
      await node.stop()

      // REST waits for the connections of followers, and so closes after the broker has ended them.
      coordinators.stop()
      await kafka.stop()
      space.stop()
      await broker.stop()
      await app.close()
      http.close()

      lock.release()
      log('info', 'stopped', 'stopped')
    },
  }
}

type NodeParts = World & {
  readonly records: Records
  readonly registration: LastRegistration
  readonly http: HttpClient
}

function newStorageNode(
  options: Options,
  { services, self, key, log, folder, diskSpace }: NodeSetup,
  { disk, sockets, clock, random, records, registration, http }: NodeParts,
): StorageNode {
  const last = registration.find()
  return new StorageNode(
    {
      brokerId: self.id,
      host: self.host,
      port: options.port ?? self.port,
      rack: self.rack,
      resources: () => ({ ...diskSpace(), recordsBytes: records.bytes, journalFrames: records.nextFrame }),
      pairedMetadataServiceId: self.pairedId,
      pairTimeoutMs: options.pairTimeoutMs!,
      heartbeatIntervalMs: options.heartbeatMs!,
      folder,
      incarnationId: random.uuid(),
      unansweredId: last?.incarnationId,
      previousBrokerEpoch: last?.brokerEpoch ?? null,
      damaged: last?.damaged ?? [],
    },
    {
      client: new MetadataClient(services.metadata, http),
      dialer: sockets.sessions(key, CONTROLLER_SESSION),
      disk,
      clock,
      events: brokerLogger(log, keySource(options.clusterKeyFile, options.clusterKey)),
      lastRegistration: registration,
      recordsWrite: () => records.writing,
    },
  )
}

function lostTransactionText({ topic, partition, producerId, first }: LostTransaction): string {
  const name = `${topic}-${partition}`
  return `${name}: nobody knows how the transaction of producer ${producerId} from offset ${first} has ended, and read_committed consumers wait behind it. Decide with: dmq transaction resolve ${name} ${first} --commit, or --abort`
}

function recordsContext(
  broker: Broker,
  coordinators: Coordinators,
  kafka: KafkaServer,
): Omit<StorageContext, 'broker' | 'key' | 'clock'> {
  return {
    logOf: (topicId, partition) => broker.held(topicId, partition) ?? null,
    lostRecords: () => broker.lostRecords,
    keptLogs: () => broker.keptLogs,
    groups: () => coordinators.groups,
    transactions: () => coordinators.transactions,
    lostTransactions: () => coordinators.lostTransactions,
    records: () => kafka.records,
  }
}

function logStart(
  { self: { url }, folder, key, log }: NodeSetup,
  app: FastifyInstance,
  kafka: KafkaServer,
): void {
  const text = `serves at ${url} (${listeningAt(app)}); data in ${folder}; ${keysText(key)}`
  log('info', 'started', text, { url, folder, version: VERSION })
  for (const { name, host, port } of kafka.listeners)
    log('info', 'kafka.started', `serves Kafka's protocol at ${host}:${port}`, { listener: name, port })
}

/** Accepts other storage nodes, which copy records on connections to the REST port. */
function acceptReplicas(app: FastifyInstance, replication: SessionNetwork, broker: Broker): void {
  app.server.on('upgrade', (request, socket, head) => {
    // The HTTP server does not handle errors of an upgraded socket. Without a listener, an error would end the process.
    socket.on('error', () => {})
    replication.accept(request, socket as Socket, head, {
      refusal: () => null,
      proven: (hello, session) => broker.followedBy(hello, session),
    })
  })
}
