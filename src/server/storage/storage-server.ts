import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { counted } from '../../shared/base/counted.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import { servedUrl } from '../../shared/base/node-address.ts'
import { RequestMeasures } from '../../shared/http/request-measures.ts'
import type { ObjectStore } from '../../shared/io/bucket.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { OnClosing } from '../../shared/io/closing.ts'
import { openFilesMax } from '../../shared/io/descriptors.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import { CONTROLLER_SESSION, REPLICATION_SESSION } from '../../shared/io/session.ts'
import type { SessionNetwork } from '../../shared/io/session-network.ts'
import { withTimeoutFactor } from '../../shared/io/timeout-factor.ts'
import type { Dial } from '../../shared/io/tls/node-dialer.ts'
import type { World } from '../../shared/io/world.ts'
import { PRODUCER_IDS_ARE_GIVEN, PRODUCER_IDS_ARE_UNIQUE } from '../../shared/metadata/features.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import { admitsStream } from '../../shared/rest/rights/callers.ts'
import { AUDIT_TOPIC } from '../../shared/security/audit-event.ts'
import type { Security } from '../../shared/security/security.ts'
import { Broker } from '../../storage-node/broker/broker.ts'
import { KeptLogs } from '../../storage-node/broker/cleanup/kept-logs.ts'
import { LedFigures } from '../../storage-node/broker/led-figures.ts'
import type { Coordinators } from '../../storage-node/coordinators/coordinators.ts'
import { startCoordinators } from '../../storage-node/coordinators/coordinators.ts'
import type { LostTransaction } from '../../storage-node/coordinators/transactions/lost-transactions.ts'
import type { KafkaGate } from '../../storage-node/kafka-api/kafka-api.ts'
import { MetadataCopy } from '../../storage-node/node/copy/metadata-copy.ts'
import { LastRegistration } from '../../storage-node/node/last-registration.ts'
import { MetadataNodes } from '../../storage-node/node/metadata-nodes.ts'
import { RecentVersions } from '../../storage-node/node/recent-versions.ts'
import { StorageNode } from '../../storage-node/node/storage-node.ts'
import type { Rewriter } from '../../storage-node/records/compaction/rewriter.ts'
import type { Records } from '../../storage-node/records/records.ts'
import type { LogOwner, RecordsEvents } from '../../storage-node/records/records-parts.ts'
import { Registry } from '../../storage-node/registry/registry.ts'
import { ThreadedFormats } from '../../storage-node/registry/threaded-formats.ts'
import { checkSender } from '../../storage-node/rest-api/check-sender.ts'
import type { StorageContext } from '../../storage-node/rest-api/context.ts'
import { storageApi, storageSessionApi } from '../../storage-node/rest-api/storage-api.ts'
import { watchClosings } from '../closed-connections.ts'
import { front } from '../front.ts'
import { groupRoleWatch } from '../group-role-watch.ts'
import { listeningAt, tellIfAlone } from '../listening.ts'
import type { Log } from '../log/logger.ts'
import { coordinatorMetrics } from '../metrics/coordinators.ts'
import { recordsMetrics } from '../metrics/kafka.ts'
import { partitionLogMetrics } from '../metrics/partition-logs.ts'
import { registryMetrics } from '../metrics/registry.ts'
import { securityMetrics } from '../metrics/security.ts'
import { storageMetrics } from '../metrics/storage-metrics.ts'
import { tierMetrics } from '../metrics/tiers.ts'
import { upkeepMetrics } from '../metrics/upkeep.ts'
import type { NodeSetup } from '../node-setup.ts'
import { keySource, keysText, reloadClusterKey } from '../options/cluster-key.ts'
import type { Options } from '../options/options.ts'
import type { Server } from '../process.ts'
import { AuditShipper } from '../security/audit-shipper.ts'
import { NodeSecurity } from '../security/node-security.ts'
import { listenForRest } from '../security/rest-tls.ts'
import { loggedStrangers, strangerMetrics } from '../strangers.ts'
import { VERSION } from '../version.ts'
import { createInternalTopic } from './internal-topics.ts'
import { kafkaListeners } from './kafka-listeners.ts'
import { type KafkaServer, startKafkaServer } from './kafka-server.ts'
import { budgetsOf, defaultMemoryBytes } from './memory-budgets.ts'
import { voterProbe } from './paired-voter.ts'
import { quorumAt } from './quorum-view.ts'
import { RecordsHealth } from './records-health.ts'
import { freeBytesIn, RecordsSpace, roomForCompaction } from './records-space.ts'
import { securedListeners, warnOfOpenListeners } from './secured-listeners.ts'
import { brokerLogger, letterFaultLogger } from './storage-events.ts'
import type { TopicNames } from './storage-records.ts'
import { logMissing, recordsFolder, recordsLogger, recoverRecords } from './storage-records.ts'
import { bucketOf, tierLogger } from './tier-options.ts'

export type StorageParts = World & {
  /** {@link BrokerParts.expiryClock} */
  readonly expiryClock?: Clock
  /** Called when the node cannot go on. */
  readonly fatal: (error: unknown) => void
  readonly gate?: KafkaGate
  /** {@link BrokerParts.rewriter} */
  readonly rewriter?: Rewriter
  /** Takes the place of the bucket that the options name. */
  readonly bucket?: ObjectStore
}

/** Parts of a storage node that others in this process may use. */
export type StorageServer = Server & {
  readonly broker: Broker
  readonly coordinators: Coordinators
  readonly kafka: KafkaServer
  readonly registry: Registry
}

/** Builds a storage node from its options and starts it. */
export async function startStorageServer(
  options: Options,
  setup: NodeSetup,
  given: StorageParts,
): Promise<StorageServer> {
  const parts = withTimeoutFactor(given, options.timeoutFactor!)
  const { services, self, key, log, folder, lock, diskSpace } = setup
  const { disk, asyncDisk, sockets, clock, expiryClock = clock, fatal, gate, rewriter } = parts
  const bucket = parts.bucket ?? bucketOf(options, asyncDisk)
  const copy = new MetadataCopy()
  const nodeSecurity = new NodeSecurity(options, setup, parts, () => copy.image)
  const { security, certificates, dial } = nodeSecurity
  const { listeners, login } = await securedListeners(kafkaListeners(options, self), options, {
    nodeSecurity,
    clock,
    log,
  })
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
  const budgets = budgetsOf(options.memoryBytes ?? defaultMemoryBytes())
  pool.limits = {
    ...pool.limits,
    idleBytesMax: budgets.idleBytes,
    spoils: pool.limits.spoils || options.spoilsMemory === 'true',
  }
  const limits = { ...budgets.records, openFilesMax: openFilesMax() }
  const freeBytesMin = options.freeBytesMin!
  const freeBytes = (): number => freeBytesIn(disk, recordsIn)
  const records = await recoverRecords(recordsIn, {
    disk: asyncDisk,
    clock,
    expiryClock,
    log,
    limits,
    freeBytes,
    lost,
    fatal,
  })

  const http = sockets.http(
    nodeSecurity.httpOptions(() => ({
      incarnationId: node.incarnationId,
      url: node.url,
      clusterId: node.clusterId,
    })),
  )
  const node: StorageNode = newStorageNode(options, setup, {
    ...parts,
    records,
    registration,
    http,
    copy,
    dial,
  })
  await node.load()
  nodeSecurity.refuseUnfitStart()
  const nameOf: TopicNames = topicId => node.image.topicById(topicId)?.name
  for (const logs of losses) logMissing(log, logs, nameOf)

  const replication = sockets.sessions(key, REPLICATION_SESSION, dial)
  const broker: Broker = new Broker({
    clusterView: node,
    records,
    clock,
    expiryClock,
    dialer: replication,
    limits: { keyBytes: budgets.keyBytes, retentionCheckMs: options.retentionCheckMs! },
    room: () => roomForCompaction(freeBytes(), freeBytesMin),
    events: recordsLogger(log, nameOf),
    keptLogs: new KeptLogs({ disk, folder: recordsIn, records }),
    tier: {
      bucket,
      controller: node.controller,
      events: tierLogger(log, nameOf),
      uuid: parts.random.uuid,
      isDiskLow: () => space.roomForClients < 2 * freeBytesMin,
      limits: { cacheBytes: budgets.tierCacheBytes },
    },
    ...(rewriter === undefined ? {} : { rewriter }),
  })
  const space: RecordsSpace = new RecordsSpace(
    { folder: recordsIn, freeBytesMin },
    { disk, clock, log },
    broker,
  )

  const health = new RecordsHealth({ broker, records, space, expiryClock })
  const requests = new RequestMeasures()
  const scrape = storageMetrics(self.id, node, requests)
  const onClosing = watchClosings(log, clock, scrape)
  securityMetrics(scrape, nodeSecurity)
  strangerMetrics(scrape, node.strangers)
  recordsMetrics(scrape, records)
  partitionLogMetrics(scrape, broker)
  tierMetrics(scrape, broker)
  upkeepMetrics(scrape, { broker, records, health })

  const coordinators = startCoordinators(
    {
      groupDelayMs: options.groupDelayMs!,
      groupHeartbeatMs: options.groupHeartbeatMs!,
      coordinatedMax: budgets.coordinatedMax,
      jobBytesMax: budgets.jobBytes,
    },
    {
      broker,
      clock: expiryClock,
      uuid: parts.random.uuid,
      allocateProducerIds: () => node.controller.allocateProducerIds(),
      createTopic: name => createInternalTopic(name, node, services.storage),
      full: fullLogger(log, clock, budgets.coordinatedMax),
      transactionLost: event => log('error', 'transaction.lost', lostTransactionText(event), event),
    },
  )
  coordinatorMetrics(scrape, coordinators)

  const formats = new ThreadedFormats(clock, budgets.schemaHeapBytes)
  const registry = new Registry({
    broker,
    formats,
    bytesMax: budgets.schemaBytes,
    createTopic: () => createInternalTopic(SCHEMAS_TOPIC, node, services.storage),
    onBug: error => onBug(error, 'schema registry'),
  })
  registryMetrics(scrape, registry)

  const figures = new LedFigures()
  const kafka = await startKafkaServer(
    {
      listeners,
      login,
      createsTopics: options.autoCreateTopics === 'true',
      budgets,
      sendsFiles: options.sendfile === 'true',
    },
    {
      sockets,
      clock,
      node,
      broker,
      coordinators,
      registry,
      security,
      gate,
      onBug,
      onClosing,
      onLetterFault: letterFaultLogger(log, clock),
      scrape,
      figures,
      disk: { folder: recordsIn, space: diskSpace },
      quorum: () => quorumAt(node.controller.url, { http, key, clock, nodes: services.metadata }),
    },
  )

  const equipment = () => ({
    certificate: nodeSecurity.certificate,
    listeners: kafka.listeners.map((listener, i) => ({ ...listener, protocol: listeners[i]!.protocol })),
  })
  const context: StorageContext = {
    broker: node,
    checkSender: (route, call) => checkSender(node, broker, route, call),
    key,
    clock,
    security,
    equipment,
    registry,
    createAuditTopic: () => createInternalTopic(AUDIT_TOPIC, node, services.storage),
    ...(options.pairedVoter !== null && { whyNoVoter: voterProbe(options.pairedVoter) }),
    recordsBytes: () => records.bytes,
    recentVersions: new RecentVersions(),
    ...recordsContext(broker, coordinators, kafka, figures),
  }
  const auditShipper = new AuditShipper({ audit: security.audit, image: () => node.image, http, clock, log })
  const sessionApi = storageSessionApi(context, onBug)
  const reached = (version: number, ms: number) =>
    broker.waitForMetadata(image => image.version >= version, ms)
  const app = await storageApi(context, { ...common, requests, scrape, onClosing, reached })
  acceptReplicas(app, replication, broker, security, onClosing)
  const host = options.host ?? self.host
  await listenForRest(app, { host, port: options.port ?? self.port }, { certificates, options, onClosing })
  logStart(setup, app, kafka, nodeSecurity.certificates !== null)
  void warnOfOpenListeners(listeners, security.mode, log)
  void nodeSecurity.warnIfOpen(host)
  void tellIfAlone(app, self, services, log)
  const checkGroupRoles = groupRoleWatch(options.oauthGroupRoles, log)
  node.start({
    listeners: () => kafka.listeners,
    respond: (name, body) => sessionApi.answer(name, body, null),
    changed() {
      nodeSecurity.metadataChanged(node.serves)
      if (node.serves) checkGroupRoles(node.image.security)
      auditShipper.metadataChanged()
      broker.metadataChanged()
      registry.metadataChanged()
      context.recentVersions.note(node.image.version, clock.epoch())
      const level = node.image.cluster.features['metadata.version']!
      if (node.serves && level >= PRODUCER_IDS_ARE_GIVEN) coordinators.producerIds.stockUp()
      if (node.serves && level >= PRODUCER_IDS_ARE_UNIQUE) coordinators.producerIds.requireUnique()
    },
    recordsFault: () => space.fault,
    health() {
      const certificateExpiresAt = nodeSecurity.watch.expiresSoonAt
      return certificateExpiresAt === null ? health.report : { ...health.report, certificateExpiresAt }
    },
  })

  return {
    broker,
    coordinators,
    kafka,
    registry,
    reload() {
      reloadClusterKey(key, options, log)
      nodeSecurity.watch.check()
    },
    async stop() {
      nodeSecurity.watch.stop()
      // Other brokers lead before this one stops serving.
      await node.stop()
      await auditShipper.stop()

      coordinators.stop()
      registry.stop()
      await kafka.stop()
      space.stop()
      await broker.stop()
      await app.close()
      http.close()
      formats.end()
      bucket?.close()

      lock.release()
      log('info', 'stopped', 'stopped')
    },
  }
}

type NodeParts = World & {
  readonly records: Records
  readonly registration: LastRegistration
  readonly http: HttpClient
  readonly copy: MetadataCopy
  readonly dial: Dial | null
}

function newStorageNode(
  options: Options,
  { services, self, key, log, folder, diskSpace }: NodeSetup,
  { disk, sockets, clock, random, records, registration, http, copy, dial }: NodeParts,
): StorageNode {
  const last = registration.find()
  return new StorageNode(
    {
      brokerId: self.id,
      host: self.host,
      port: options.port ?? self.port,
      rack: options.rack ?? self.rack,
      hostId: options.hostId ?? self.hostId,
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
      metadataNodes: new MetadataNodes(services.metadata, http),
      dialer: sockets.sessions(key, CONTROLLER_SESSION, dial),
      copy,
      disk,
      clock,
      events: brokerLogger(log, keySource(options.clusterKeyFile, options.clusterKey)),
      strangers: loggedStrangers(log, clock),
      lastRegistration: registration,
      // A write that waits for room is not one that hangs: the node says that its disk is full, and goes on serving readers.
      recordsWrite: () => (records.awaitedError === null ? records.writing : null),
    },
  )
}

function fullLogger(
  log: Log,
  clock: Clock,
  max: number,
): (kind: 'group' | 'transactional id', id: string) => void {
  let saidAt = Number.NEGATIVE_INFINITY
  return (kind, id) => {
    if (clock.monotonic() - saidAt < 60_000) return
    saidAt = clock.monotonic()
    const text = `the ${kind} ${JSON.stringify(id.slice(0, 200))} is refused: this node coordinates ${counted(max, kind)}, as many as its memory allows. Do clients take a new one for each run? Else raise --memory`
    log('error', 'coordinator.full', text, { kind, max })
  }
}

function lostTransactionText({ topic, partition, producerId, first }: LostTransaction): string {
  const name = `${topic}-${partition}`
  return `${name}: nobody knows how the transaction of producer ${producerId} from offset ${first} has ended, and read_committed consumers wait behind it. Decide with: dmq transaction resolve ${name} ${first} --commit, or --abort`
}

function recordsContext(
  broker: Broker,
  coordinators: Coordinators,
  kafka: KafkaServer,
  figures: LedFigures,
): Omit<
  StorageContext,
  | 'broker'
  | 'key'
  | 'clock'
  | 'security'
  | 'equipment'
  | 'registry'
  | 'createAuditTopic'
  | 'recordsBytes'
  | 'recentVersions'
> {
  return {
    figures,
    logOf: (topicId, partition) => broker.held(topicId, partition) ?? null,
    writes: () => broker,
    lostRecords: () => broker.lostRecords,
    keptLogs: () => broker.keptLogs,
    tiers: () => broker.tiers,
    compactor: () => broker.compactor,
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
  hasTls: boolean,
): void {
  const text = `serves at ${servedUrl(url, hasTls)} (${listeningAt(app)}); data in ${folder}; ${keysText(key)}`
  log('info', 'started', text, { url, folder, version: VERSION })
  for (const { name, host, port } of kafka.listeners)
    log('info', 'kafka.started', `serves Kafka's protocol at ${host}:${port}`, { listener: name, port })
}

/** Accepts other storage nodes, which copy records on connections to the REST port. */
function acceptReplicas(
  app: FastifyInstance,
  replication: SessionNetwork,
  broker: Broker,
  security: Security,
  onClosing: OnClosing,
): void {
  app.server.on('upgrade', (request, socket, head) => {
    if (request.url !== REPLICATION_SESSION.path) return
    if (!admitsStream(security, request, 'storage', onClosing)) return
    replication.accept(request, socket as Socket, head, {
      refusal: () => null,
      proven: (hello, session) => broker.followedBy(hello, session),
    })
  })
}
