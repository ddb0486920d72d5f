import type { Socket } from 'node:net'
import { counted } from 'dmq-wire/base/counted'
import { FatalError } from 'dmq-wire/base/errors'
import { servedUrl } from 'dmq-wire/base/node-address'
import type { FastifyInstance } from 'fastify'
import type { Leadership } from '../../metadata-node/consensus/consensus.ts'
import { PROTOCOL } from '../../metadata-node/consensus/message-codec.ts'
import { BrokerLinks } from '../../metadata-node/controller/brokers/broker-links.ts'
import { RecoveredPartitions } from '../../metadata-node/controller/brokers/recovered-partitions.ts'
import { Controller, type ControllerOptions } from '../../metadata-node/controller/controller.ts'
import { ClusterMonitor } from '../../metadata-node/insight/overview/cluster-monitor.ts'
import { MetadataHeartbeats } from '../../metadata-node/node/heartbeats.ts'
import { MetadataNode } from '../../metadata-node/node/metadata-node.ts'
import { RecordHolders } from '../../metadata-node/node/record-holders.ts'
import { membersOf } from '../../metadata-node/raft/voters.ts'
import { checkStorageSender } from '../../metadata-node/rest-api/check-sender.ts'
import type { Context, MonitorContext } from '../../metadata-node/rest-api/context.ts'
import { metadataApi, metadataSessionApi } from '../../metadata-node/rest-api/metadata-api.ts'
import { OldQueueMigration } from '../../metadata-node/rest-api/queues/old-queues.ts'
import { RequestMeasures } from '../../shared/http/request-measures.ts'
import { type Clock, timeoutOf } from '../../shared/io/clock.ts'
import type { OnClosing } from '../../shared/io/closing.ts'
import type { Network } from '../../shared/io/network.ts'
import { STREAM_PATH } from '../../shared/io/node-network.ts'
import type { Service } from '../../shared/io/services.ts'
import { CONTROLLER_SESSION } from '../../shared/io/session.ts'
import { withTimeoutFactor } from '../../shared/io/timeout-factor.ts'
import type { World } from '../../shared/io/world.ts'
import { Image } from '../../shared/metadata/image.ts'
import type { Readiness } from '../../shared/rest/operations/endpoint.ts'
import { admitsStream } from '../../shared/rest/rights/callers.ts'
import { watchClosings } from '../closed-connections.ts'
import { consoleFiles } from '../console/files.ts'
import { foreignNodeMetrics, loggedForeignNodes } from '../foreign-nodes.ts'
import { front } from '../front.ts'
import { CATCH_UP_MS, groupRoleWatch } from '../group-role-watch.ts'
import { listeningAt, tellIfAlone } from '../listening.ts'
import type { Log } from '../log/logger.ts'
import { groupLagMetrics } from '../metrics/groups.ts'
import { LeadershipWatch } from '../metrics/leadership-watch.ts'
import { metadataMetrics } from '../metrics/metadata-metrics.ts'
import { mirrorMetrics } from '../metrics/mirror.ts'
import { queueMetrics } from '../metrics/queues.ts'
import { securityMetrics } from '../metrics/security.ts'
import { serverMetrics } from '../metrics/servers.ts'
import { sessionLinkMetrics } from '../metrics/session-links.ts'
import type { NodeSetup } from '../node-setup.ts'
import { keysText, reloadClusterKey } from '../options/cluster-key.ts'
import type { Options } from '../options/options.ts'
import type { Server } from '../process.ts'
import { AuditShipper } from '../security/audit-shipper.ts'
import { singleSignOnOf } from '../security/issuer-options.ts'
import { NodeSecurity } from '../security/node-security.ts'
import { listenForRest } from '../security/rest-tls.ts'
import { SavedAuditEvents } from '../security/saved-audit-events.ts'
import { VERSION } from '../version.ts'
import { BrokerSessions } from './broker-sessions.ts'
import { FoundingWatch } from './founding.ts'
import { retentionLogger } from './group-events.ts'
import { logStore } from './log-store.ts'
import { MetadataAddresses } from './metadata-addresses.ts'
import {
  controllerLogger,
  leadershipLogger,
  membersLogger,
  peerLogger,
  refusalLogger,
} from './metadata-events.ts'
import { type MirrorDuty, prepareMirror } from './mirror.ts'
import { modeDuty } from './mode-duty.ts'
import { OwnAddressWatch } from './own-address.ts'
import { raftOptions } from './raft-options.ts'
import { RaftStreams } from './raft-streams.ts'
import { outsideFault, type ReadinessFacts, readiness } from './readiness.ts'
import { keepStandings } from './saved-standings.ts'
import { unfitDisk } from './unfit-disk.ts'
import { VoterSinceStart } from './voter-since-start.ts'

const NO_IMAGE = new Image()
const WRITE_TIMEOUT_MS = 10_000
const HAND_OVER_TIMEOUT_MS = 1_000

type LeadershipListener = (leadership: Leadership) => void

export type MetadataParts = World & {
  /** Called when the node cannot go on. */
  readonly fatal: (error: unknown) => void
  /** Set where no disk is older than the cluster, so that an empty node need not ask the storage nodes before it founds it. */
  readonly foundsAtOnce?: boolean
}

/** Parts of a metadata node that others in this process may use. */
export type MetadataServer = Server & Pick<Context, 'nodeId' | 'consensus' | 'metadata' | 'controller'>

/** Builds a metadata node from its options and starts it. */
export async function startMetadataServer(
  options: Options,
  setup: NodeSetup,
  given: MetadataParts,
): Promise<MetadataServer> {
  const { fatal, foundsAtOnce = false, ...world } = withTimeoutFactor(given, options.timeoutFactor!)
  const { clock, random, sockets } = world
  const { services, self, key, log, folder, lock } = setup
  checkClusterSize(setup, options)
  const buildMirror = await prepareMirror(options, log)

  // Log, Raft and state: every metadata node has them.
  let image = (): Image => NO_IMAGE
  const nodeSecurity = new NodeSecurity(options, setup, world, () => image())
  const { security, certificates } = nodeSecurity
  const singleSignOn = await singleSignOnOf(options)
  const incarnationId = random.uuid()
  const { directoryUuid } = setup.identity
  const network = sockets.streams(self.id, self.url, key, PROTOCOL, nodeSecurity.dial, {
    incarnationId,
    directoryUuid,
  })
  const clusterId = (): string | null => node.consensus.configuration?.clusterId ?? null
  const http = sockets.http(
    nodeSecurity.httpOptions(() => ({ incarnationId, url: self.url, clusterId: clusterId() })),
  )
  const urls = foundsAtOnce ? [] : services.storage.map(({ url }) => url)
  const holders = new RecordHolders({ clock, http, urls, isEmpty: () => clusterId() === null })
  const leaderships = new LeadershipWatch(clock)
  const listeners: LeadershipListener[] = [leadershipLogger(log), now => leaderships.changed(now)]
  const node: MetadataNode = await openNode(
    options,
    setup,
    { ...world, network },
    { listeners, fatal, holders },
  )
  const { consensus, metadata } = node
  image = () => metadata.image
  const host = options.host ?? self.host
  await nodeSecurity.admitAddresses([host])

  // Duties of the controller.
  const links = new BrokerLinks()
  const parts = { consensus, metadata, clock, random, key, http, links }
  const controller = new Controller(controllerOptions(options, self), {
    ...parts,
    events: controllerLogger(log),
  })
  const mirror = buildMirror?.(parts)

  // Endpoints that others reach.
  const addresses = new MetadataAddresses(services.metadata, node)
  const strangers = loggedForeignNodes(log, clock, () => void heartbeats.beat().catch(() => {}))
  const admission = node.newAdmission(strangers)
  const context: Context = {
    ...parts,
    strangers,
    checkSender: (route, call) => checkStorageSender({ ...parts, strangers, holders }, route, call),
    processes: () => [
      { id: self.id, url: self.url, incarnationId },
      ...[...new Set(membersOf(consensus.configuration).map(({ id }) => id))].flatMap(id => {
        const url = id === self.id ? undefined : addresses.ownOf(id)
        return url === undefined
          ? []
          : [{ id, url, incarnationId: admission.processOf(id)?.incarnationId ?? null }]
      }),
    ],
    waitsFor: () => waitsFor(),
    nodeId: self.id,
    controller,
    security,
    ...(singleSignOn && { singleSignOn }),
    equipment: () => ({ certificate: nodeSecurity.certificate, listeners: [] }),
    urlOf: id => addresses.of(id),
    timeoutMs: timeoutOf(clock, WRITE_TIMEOUT_MS),
    random,
    oldestProtocol: () => node.oldestProtocol,
  }
  const common = front(options, services, log)
  const api = metadataSessionApi(context, (error, name) =>
    common.onBug(error, { method: 'SESSION', url: name }),
  )
  const sessions = new BrokerSessions({
    ...parts,
    api,
    log,
    network: sockets.sessions(key, CONTROLLER_SESSION),
  })
  const streams = new RaftStreams({ network, node, addresses, admission })
  const heartbeats: MetadataHeartbeats = new MetadataHeartbeats({
    ...context,
    leadership: () => consensus.leadership,
  })

  // The order matters: a session belongs to the controller of one term, and must end before the controller begins its next term.
  listeners.push(now => sessions.leadershipChanged(now))
  listeners.push(now => controller.leadershipChanged(now))
  const writeMode = modeDuty(controller, metadata, nodeSecurity, fatal)
  listeners.push(writeMode)
  const saved = new SavedAuditEvents(world.disk, folder)
  const auditShipper = new AuditShipper({ audit: security.audit, image, saved, http, clock, log })
  const checkGroupRoles = groupRoleWatch(options.oauthGroupRoles, log)
  listeners.push(({ leader }) => {
    if (leader === null || options.oauthGroupRoles === null) return
    // Until it has caught up, a node may lack the ACLs of a role. If it does not, the next controller brings the next try.
    consensus.readIndex(CATCH_UP_MS).then(
      () => checkGroupRoles(security.table),
      () => {},
    )
  })
  const reviewSecurity = (): void => {
    nodeSecurity.metadataChanged()
    auditShipper.metadataChanged()
  }
  metadata.onInstall = reviewSecurity
  metadata.onChange(() => {
    reviewSecurity()
    writeMode()
  })
  reviewSecurity()
  if (mirror !== undefined) listeners.push(now => mirror.leadershipChanged(now))

  const monitor = new ClusterMonitor(context, services.metadata, error =>
    common.onBug(error, { method: 'SURVEY', url: '/figures' }),
  )
  listeners.push(now => monitor.leadershipChanged(now))
  const oldQueues = new OldQueueMigration(context, error =>
    common.onBug(error, { method: 'MIGRATE', url: '/queues' }),
  )
  listeners.push(() => oldQueues.look())
  const logRetention = retentionLogger(log, clock)
  const saveStandings = keepStandings(world.disk, folder, monitor.survey.losses)
  monitor.survey.onRound = ({ groups }) => {
    saveStandings()
    logRetention(context.controller.dutiesOrNull === null ? [] : groups)
  }

  const facts: ReadinessFacts = {
    consensus,
    freeSpace: node.freeSpace,
    electionTimeoutMs: node.electionTimeoutMs,
    heldClusterId: options.heldClusterId,
    recordHolder: () => holders.holder,
    faultOf: id => node.faultOf(id),
  }
  const waitsFor = (): string | null => outsideFault(facts)
  const voter = new VoterSinceStart({ consensus, clock, waitsFor })

  const { app, onClosing } = await apiOf({ ...context, monitor }, common, {
    facts,
    voter,
    node,
    nodeSecurity,
    leaderships,
    mirror,
    log,
    clock,
  })
  app.server.on('upgrade', (request, socket, head) => {
    if (!admitsStream(security, request, request.url === STREAM_PATH ? 'metadata' : 'storage', onClosing))
      return
    if (request.url === CONTROLLER_SESSION.path) sessions.accept(request, socket as Socket, head)
    else if (request.url === STREAM_PATH) streams.accept(request, socket as Socket, head)
    else socket.end('HTTP/1.1 404 Not Found\r\nConnection: close\r\nContent-Length: 0\r\n\r\n')
  })
  await listenForRest(app, { host, port: options.port ?? self.port }, { certificates, options, onClosing })
  // Only now can a call be heard. On a slow machine, the start alone would use up the time for which an empty node listens.
  void holders.start()
  const started = { url: self.url, folder, version: VERSION }
  log(
    'info',
    'started',
    `serves REST and Raft at ${servedUrl(self.url, certificates !== null)} (${listeningAt(app)}); data in ${folder}; ${keysText(key)}`,
    started,
  )
  void nodeSecurity.warnIfOpen(host)
  void tellIfAlone(app, self, services, log)

  const recovered = new RecoveredPartitions(context)
  heartbeats.start()
  const founding = new FoundingWatch({ clock, log, fault: waitsFor })
  const ownAddress = new OwnAddressWatch({ clock, log, url: self.url, oneWay: () => node.oneWay() })

  return {
    nodeId: self.id,
    consensus,
    metadata,
    controller,
    reload() {
      reloadClusterKey(key, options, log)
      nodeSecurity.watch.check()
    },
    async stop() {
      nodeSecurity.watch.stop()
      monitor.survey.stop()
      oldQueues.stop()
      founding.stop()
      holders.stop()
      voter.stop()
      ownAddress.stop()
      heartbeats.stop()
      recovered.stop()

      // The next controller is at work before this one goes: nobody waits for an election timeout.
      await consensus.handOver(HAND_OVER_TIMEOUT_MS)
      await auditShipper.stop()

      // Stopping these parts answers the open requests. REST waits for those answers, so it closes after them.
      controller.stop()
      await mirror?.stop()
      links.closeAll('the metadata node is stopping')
      node.stop()
      streams.close()
      await app.close()
      http.close()
      auditShipper.saveUnsent()

      await node.close()
      lock.release()
      log('info', 'stopped', 'stopped')
    },
  }
}

type OpenParts = {
  readonly holders: RecordHolders
  readonly listeners: readonly LeadershipListener[]
  readonly fatal: (error: unknown) => void
}

/** `listeners` may grow until the node hears of its first leadership. */
function openNode(
  options: Options,
  setup: NodeSetup,
  world: World & { readonly network: Network },
  { listeners, fatal, holders }: OpenParts,
): Promise<MetadataNode> {
  const { services, self, log, folder, identity } = setup
  const others = services.metadata.filter(({ id }) => id !== self.id)
  const openLog = logStore(options.logStore!, folder, identity.directoryUuid)
  const tellRefusal = refusalLogger(log)

  return MetadataNode.open(
    {
      raft: { ...raftOptions(options, setup, world.random), mayFound: () => holders.mayFound },
      folder,
      targets: others.map(({ id, host, port }) => ({ nodeId: id, host, port })),
      freeBytesMin: options.freeBytesMin!,
      changeRingBytes: options.changeRingBytes!,
      ...(openLog === null ? {} : { openLog }),
    },
    world,
    {
      ...peerLogger(log),
      members: membersLogger(log, { id: self.id, uuid: identity.directoryUuid }),
      changed: leadership => {
        for (const listener of listeners) listener(leadership)
      },
      refused: refusal => {
        tellRefusal(refusal)
        const unfit = unfitDisk(folder, refusal, options.autoJoin === 'true')
        if (unfit !== null) fatal(unfit)
      },
      fatal,
    },
  )
}

function controllerOptions(options: Options, { id, url }: Service): ControllerOptions {
  return {
    nodeId: id,
    url,
    sessionTimeoutMs: options.sessionTimeoutMs!,
    leaderBalanceDelayMs: options.leaderBalanceDelayMs!,
    foundingLevels: { 'metadata.version': options.firstMetadataVersion! },
    moves: { recoveryDelayMs: options.recoveryDelayMs! },
    movesMax: options.movesMax!,
  }
}

type ApiParts = {
  readonly facts: ReadinessFacts
  readonly voter: VoterSinceStart
  readonly node: MetadataNode
  readonly nodeSecurity: NodeSecurity
  readonly leaderships: LeadershipWatch
  readonly mirror: MirrorDuty | undefined
  readonly log: Log
  readonly clock: Clock
}

/** Builds the REST API, with the metrics of the process. */
async function apiOf(
  context: MonitorContext,
  common: ReturnType<typeof front>,
  { facts, voter, node, nodeSecurity, leaderships, mirror, log, clock }: ApiParts,
): Promise<{ app: FastifyInstance; onClosing: OnClosing }> {
  const { nodeId: id, controller, links } = context
  const requests = new RequestMeasures()
  const isReady = (): Readiness => readiness(facts)
  const scrape = metadataMetrics({ id, node, controller, leaderships, requests, readiness: isReady })
  sessionLinkMetrics(scrape, links)
  const surveyed = scrape.once(() =>
    controller.dutiesOrNull === null ? null : context.monitor.survey.peek(),
  )
  queueMetrics(scrape, () => surveyed()?.queues ?? [])
  groupLagMetrics(scrape, () => surveyed()?.groups ?? [])
  serverMetrics(scrape, context.monitor)
  securityMetrics(scrape, nodeSecurity)
  foreignNodeMetrics(scrape, context.strangers)
  if (mirror !== undefined) mirrorMetrics(scrape, mirror)
  const onClosing = watchClosings(log, clock, scrape)
  return {
    app: await metadataApi(context, {
      ...common,
      requests,
      readiness: isReady,
      whyNoVoter: () => voter.fault(),
      scrape,
      onClosing,
      consoleFiles: consoleFiles(),
    }),
    onClosing,
  }
}

function checkClusterSize({ services: { metadata } }: NodeSetup, { clusterSize }: Options): void {
  if (clusterSize === null || clusterSize === metadata.length) return
  throw new FatalError(
    `kraft.cluster-size is ${clusterSize}, but services.json has ${counted(metadata.length, 'metadata node')}`,
  )
}
