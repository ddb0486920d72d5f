import type { Socket } from 'node:net'
import { servedUrl } from 'dmq-wire/base/node-address'
import type { FastifyInstance } from 'fastify'
import { onFallback } from '../../shared/base/fallbacks.ts'
import { pool } from '../../shared/base/memory-pool.ts'
import { RequestMeasures } from '../../shared/http/request-measures.ts'
import type { ObjectStore } from '../../shared/io/bucket.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { OnClosing } from '../../shared/io/closing.ts'
import { openFilesMax } from '../../shared/io/descriptors.ts'
import { CONTROLLER_SESSION, REPLICATION_SESSION } from '../../shared/io/session.ts'
import type { SessionNetwork } from '../../shared/io/session-network.ts'
import { withTimeoutFactor } from '../../shared/io/timeout-factor.ts'
import type { World } from '../../shared/io/world.ts'
import type { Listener } from '../../shared/metadata/broker.ts'
import { admitsStream } from '../../shared/rest/rights/callers.ts'
import type { Security } from '../../shared/security/security.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import { KeptLogs } from '../../storage-node/broker/cleanup/kept-logs.ts'
import type { KafkaGate } from '../../storage-node/kafka-api/kafka-api.ts'
import { MetadataCopy } from '../../storage-node/node/copy/metadata-copy.ts'
import { LastRegistration } from '../../storage-node/node/last-registration.ts'
import type { Rewriter } from '../../storage-node/records/compaction/rewriter.ts'
import type { LogOwner } from '../../storage-node/records/records-parts.ts'
import { ThreadedFormats } from '../../storage-node/registry/threaded-formats.ts'
import { storageApi } from '../../storage-node/rest-api/storage-api.ts'
import { watchClosings } from '../closed-connections.ts'
import { foreignNodeMetrics, loggedForeignNodes } from '../foreign-nodes.ts'
import { front } from '../front.ts'
import { groupRoleWatch } from '../group-role-watch.ts'
import { listeningAt, tellIfAlone } from '../listening.ts'
import type { Log } from '../log/logger.ts'
import { securityMetrics } from '../metrics/security.ts'
import { storageMetrics } from '../metrics/storage-metrics.ts'
import { moduleMetrics } from '../metrics/storage-modules.ts'
import type { NodeSetup } from '../node-setup.ts'
import { keySource, keysText, reloadClusterKey } from '../options/cluster-key.ts'
import type { Options } from '../options/options.ts'
import type { Server } from '../process.ts'
import { AuditShipper } from '../security/audit-shipper.ts'
import { NodeSecurity } from '../security/node-security.ts'
import { listenForRest } from '../security/rest-tls.ts'
import { SavedAuditEvents } from '../security/saved-audit-events.ts'
import { VERSION } from '../version.ts'
import { type AssembledNode, assembleStorageNode } from './assembly.ts'
import { assemblyOptionsOf } from './assembly-options.ts'
import type { AssemblyEvents, RecoveredDisk } from './assembly-parts.ts'
import { kafkaListeners } from './kafka-listeners.ts'
import { listenForKafka } from './kafka-server.ts'
import { budgetsOf, defaultMemoryBytes, type MemoryBudgets } from './memory-budgets.ts'
import { voterProbe } from './paired-voter.ts'
import { rebalanceLogger } from './rebalance-log.ts'
import { freeBytesIn } from './records-space.ts'
import { needsNoLogin, securedListeners, warnOfOpenListeners } from './secured-listeners.ts'
import {
  brokerLogger,
  evictionLogger,
  fullLogger,
  letterFaultLogger,
  lostTransactionText,
} from './storage-events.ts'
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
export type StorageServer = Server &
  Pick<AssembledNode, 'broker' | 'coordinators' | 'jobs' | 'registry'> & {
    /** The addresses at which Kafka's clients reach it. */
    readonly listeners: readonly Listener[]
  }

/** Makes a process of a storage node: gives it its security, logs, metrics and ports, and starts it. */
export async function startStorageServer(
  options: Options,
  setup: NodeSetup,
  given: StorageParts,
): Promise<StorageServer> {
  const parts = withTimeoutFactor(given, options.timeoutFactor!)
  const { services, self, key, log, lock } = setup
  const { disk, sockets, clock, expiryClock = clock, gate, rewriter } = parts
  const bucket = parts.bucket ?? bucketOf(options, parts.asyncDisk)
  const copy = new MetadataCopy()
  const nodeSecurity = new NodeSecurity(options, setup, parts, () => copy.image)
  const { security, certificates, dial } = nodeSecurity
  const secured = await securedListeners(kafkaListeners(options, self), options, { nodeSecurity, clock, log })
  const host = options.host ?? self.host
  await nodeSecurity.admitAddresses([host, ...secured.listeners.filter(needsNoLogin).map(one => one.host)])
  const common = front(options, services, log)
  const budgets = budgetsOf(options.memoryBytes ?? defaultMemoryBytes())
  const nameOf: TopicNames = topicId => copy.image.topicById(topicId)?.name
  const { losses, ...recovered } = await recoverDisk(options, setup, parts, budgets)

  const replication = sockets.sessions(key, REPLICATION_SESSION, dial)
  const formats = new ThreadedFormats(clock, budgets.schemaHeapBytes)
  const assembled = await assembleStorageNode({
    options: assemblyOptionsOf(options, setup, budgets, secured.login),
    recovered,
    world: {
      disk,
      diskSpace: setup.diskSpace,
      clock,
      expiryClock,
      uuid: parts.random.uuid,
      key,
      security,
      copy,
      network: {
        http: sender => sockets.http(nodeSecurity.httpOptions(sender)),
        toController: sockets.sessions(key, CONTROLLER_SESSION, dial),
        toBrokers: replication,
        requestServer: sockets.requestServer,
      },
      bucket,
      formats,
      rewriter,
      gate,
      equipment: () => ({
        certificate: nodeSecurity.certificate,
        listeners: listeners.map((listener, i) => ({
          ...listener,
          protocol: secured.listeners[i]!.protocol,
        })),
      }),
      ...(options.pairedVoter !== null && { whyNoVoter: voterProbe(options.pairedVoter) }),
    },
    events: {
      ...moduleLoggers(options, { log, clock, nameOf, coordinatedMax: budgets.coordinatedMax }),
      onClosing: (...closing) => onClosing(...closing),
      onBug: (error, url) => common.onBug(error, { method: 'SESSION', url }),
      loaded() {
        nodeSecurity.refuseUnfitStart()
        for (const logs of losses) logMissing(log, logs, nameOf)
      },
    },
  })
  const { node, broker, coordinators, jobs, registry, http } = assembled

  const requests = new RequestMeasures()
  const scrape = storageMetrics(self.id, node, requests)
  const onClosing: OnClosing = watchClosings(log, clock, scrape)
  securityMetrics(scrape, nodeSecurity)
  foreignNodeMetrics(scrape, node.strangers)
  moduleMetrics(scrape, assembled, recovered.records)

  const listeners: Listener[] = await Promise.all(
    secured.listeners.map(one => listenForKafka(assembled.kafka, one)),
  )
  const reached = (version: number, ms: number) =>
    broker.waitForMetadata(image => image.version >= version, ms)
  const app = await storageApi(assembled.context, { ...common, requests, scrape, onClosing, reached })
  acceptReplicas(app, replication, broker, security, onClosing)
  await listenForRest(app, { host, port: options.port ?? self.port }, { certificates, options, onClosing })
  logStart(setup, app, listeners, certificates !== null)
  void warnOfOpenListeners(secured.listeners, security.mode, log)
  void nodeSecurity.warnIfOpen(host)
  void tellIfAlone(app, self, services, log)
  onFallback(path =>
    log(
      'warn',
      'node.slow',
      `Node ${process.version} lacks what DMQ needs for ${path}, so this node is slower. Run it on Node 26`,
    ),
  )

  const saved = new SavedAuditEvents(disk, setup.folder)
  const auditShipper = new AuditShipper({
    audit: security.audit,
    image: () => node.image,
    saved,
    http,
    clock,
    log,
  })
  const checkGroupRoles = groupRoleWatch(options.oauthGroupRoles, log)
  let floorTold: string | null = null
  assembled.start({
    listeners: () => listeners,
    changed() {
      const { belowFloor } = node
      if (belowFloor !== null && belowFloor !== floorTold) log('error', 'features.low', belowFloor)
      floorTold = belowFloor
      nodeSecurity.metadataChanged(node.serves || belowFloor !== null)
      if (node.serves) checkGroupRoles(node.image.security)
      auditShipper.metadataChanged()
    },
    health() {
      const certificateExpiresAt = nodeSecurity.watch.expiresSoonAt
      return certificateExpiresAt === null ? {} : { certificateExpiresAt }
    },
  })

  return {
    broker,
    coordinators,
    jobs,
    registry,
    listeners,
    reload() {
      reloadClusterKey(key, options, log)
      nodeSecurity.watch.check()
    },
    async stop() {
      nodeSecurity.watch.stop()
      await assembled.stop(() => auditShipper.stop())
      await app.close()
      http.close()
      auditShipper.saveUnsent()
      formats.end()
      bucket?.close()

      lock.release()
      log('info', 'stopped', 'stopped')
    },
  }
}

/** `losses` are logged later, when the names of their topics are known. */
async function recoverDisk(
  options: Options,
  { folder: dataFolder, log }: NodeSetup,
  { disk, asyncDisk, clock, expiryClock = clock, fatal }: StorageParts,
  budgets: MemoryBudgets,
): Promise<RecoveredDisk & { readonly losses: readonly (readonly LogOwner[] | null)[] }> {
  pool.limits = {
    ...pool.limits,
    idleBytesMax: budgets.idleBytes,
    spoils: pool.limits.spoils || options.spoilsMemory === 'true',
  }
  const folder = recordsFolder(dataFolder)
  const registration = new LastRegistration(disk, dataFolder, folder)
  const losses: (readonly LogOwner[] | null)[] = []
  const records = await recoverRecords(folder, {
    disk: asyncDisk,
    clock,
    expiryClock,
    log,
    limits: { ...budgets.records, openFilesMax: openFilesMax() },
    freeBytes: () => freeBytesIn(disk, folder),
    lost(logs) {
      registration.lost(logs)
      losses.push(logs)
    },
    fatal,
  })
  return { records, registration, keptLogs: new KeptLogs({ disk, folder, records }), losses }
}

function moduleLoggers(
  options: Options,
  {
    log,
    clock,
    nameOf,
    coordinatedMax,
  }: { log: Log; clock: Clock; nameOf: TopicNames; coordinatedMax: number },
): Omit<AssemblyEvents, 'onClosing' | 'onBug'> {
  return {
    log,
    node: brokerLogger(log, keySource(options.clusterKeyFile, options.clusterKey)),
    records: recordsLogger(log, nameOf),
    tiers: tierLogger(log, nameOf),
    strangers: loggedForeignNodes(log, clock),
    full: fullLogger(log, clock, coordinatedMax),
    onRebalance: rebalanceLogger(log, clock),
    transactionLost: event => log('error', 'transaction.lost', lostTransactionText(event), event),
    onLetterFault: letterFaultLogger(log, clock),
    onEviction: evictionLogger(log, clock),
  }
}

function logStart(
  { self: { url }, folder, key, log }: NodeSetup,
  app: FastifyInstance,
  listeners: readonly Listener[],
  hasTls: boolean,
): void {
  const text = `serves at ${servedUrl(url, hasTls)} (${listeningAt(app)}); data in ${folder}; ${keysText(key)}`
  log('info', 'started', text, { url, folder, version: VERSION })
  for (const { name, host, port } of listeners)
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
