import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import { callNode } from 'dmq-wire/rest/client/call'
import type { Service } from '../../../shared/io/services.ts'
import type {
  ClusterFindings,
  Overview,
  QuorumOverview,
} from '../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ServersView } from '../../../shared/protocol/rest/server-schemas.ts'
import type { Leadership } from '../../consensus/consensus.ts'
import { Elections } from '../elections.ts'
import { explainCluster } from '../explain/explain-cluster.ts'
import { type RecoveryVerdicts, recoveryVerdicts } from '../explain/restore-findings.ts'
import { troublesOf } from '../explain/troubles.ts'
import { storageNodesOf } from '../figures/storage-nodes.ts'
import { Survey } from '../figures/survey.ts'
import { judgeServers } from '../servers/servers.ts'
import { votersOutside } from '../voters-outside.ts'
import { brokerViews, heardAt } from './broker-view.ts'
import type { NodeParts } from './node-parts.ts'
import { quorumOverview } from './quorum-view.ts'

/** All who ask within this time share one overview, unless something has happened. */
const SHARED_MS = 500
/** A controller that hangs holds up no overview for longer. */
const CONTROLLER_MS = 400
const ELECTIONS_SHOWN = 20
/** The brokers are asked about so many partitions that wait after a restore. */
const RECOVERIES_SHOWN = 50

type AtController = {
  readonly quorum: QuorumOverview
  readonly brokers: readonly BrokerView[]
  readonly servers: ServersView | null
}

/** What a metadata node knows of the whole cluster beyond its metadata: figures, elections, and what the controller has heard. */
export class ClusterMonitor {
  readonly survey: Survey
  readonly elections = new Elections()
  readonly #context: NodeParts
  readonly #configured: readonly Service[]
  readonly #listeners = new Set<() => void>()
  #shared: { readonly at: number; readonly overview: Promise<Overview> } | null = null

  /** `configured`: the metadata nodes that this one was told of at its start. */
  constructor(context: NodeParts, configured: readonly Service[], onBug: (error: unknown) => void) {
    const { clock, metadata } = context
    this.#context = context
    this.#configured = configured
    this.survey = new Survey({ image: () => metadata.image, clock, storage: storageNodesOf(context), onBug })
    metadata.onChange((_, changes) => {
      if (changes.some(({ kind }) => kind === 'brokerSet')) this.survey.brokersChanged()
      this.#changed()
    })
    this.leadershipChanged(context.consensus.leadership)
  }

  leadershipChanged(leadership: Leadership): void {
    const { clock, consensus, metadata, nodeId } = this.#context
    const time = Math.round(clock.epoch())
    const agoMs = this.elections.all.at(-1)?.leader === nodeId ? 0 : consensus.leaderHeardAgoMs
    const heardAt = agoMs === null ? null : time - Math.round(agoMs)
    this.elections.changed(leadership, { time, heardAt, version: metadata.image.version })
    this.#changed()
  }

  /** Calls back at each change of the metadata or the controller. Returns a function that cancels this. */
  onChange(wake: () => void): () => void {
    this.#listeners.add(wake)
    return () => void this.#listeners.delete(wake)
  }

  overview(): Promise<Overview> {
    const now = this.#context.clock.monotonic()
    if (this.#shared === null || now - this.#shared.at > SHARED_MS)
      this.#shared = { at: now, overview: this.#look() }
    return this.#shared.overview
  }

  /** Null: this node is not the controller, which alone hears all nodes. */
  servers(): ServersView | null {
    const { consensus, controller, metadata, urlOf } = this.#context
    const duties = controller.dutiesOrNull
    if (duties === null) return null
    const { image } = metadata
    const removed = consensus.configuration?.removed ?? []
    return judgeServers({
      image,
      late: heardAt(this.#context).late,
      status: consensus.status(),
      wanted: this.#configured.map(({ id }) => id).filter(id => !removed.includes(id)),
      urlOf,
      silentMs: consensus.electionTimeoutMs,
    })
  }

  get votersMissing(): number {
    const idsOf = (nodes: readonly { readonly id: number }[]): number[] => nodes.map(({ id }) => id)
    return votersOutside(idsOf(this.#context.consensus.configuration?.voters ?? []), idsOf(this.#configured))
      .missing
  }

  #changed(): void {
    this.#shared = null
    for (const wake of this.#listeners) wake()
  }

  async #look(): Promise<Overview> {
    const context = this.#context
    const [told, recoveries] = await Promise.all([this.#askController(), this.#recoveries()])
    const { image, history } = context.metadata
    const own = quorumOverview(context)
    const quorum = told?.quorum.term === own.term && own.controllerId !== null ? told.quorum : own
    const round = this.survey.peek()
    const brokers = brokerViews(context).map(view => ({
      ...withHeartbeats(view as BrokerView, told?.brokers),
      rate: round.brokers.get(view.brokerId)?.rate ?? null,
    }))
    const time = Math.round(context.clock.epoch())
    const { lostAt, all } = this.elections
    const { all: troubled, underReplicated } = troublesOf(image)
    const servers = told?.servers ?? this.servers()
    return {
      version: image.version,
      ...(servers && { servers }),
      ...(explainCluster({
        image,
        history,
        now: time,
        quorum,
        configured: this.#configured,
        lostAt,
        waitsFor: context.waitsFor?.() ?? null,
        brokers,
        round,
        recoveries,
      }) as Omit<ClusterFindings, 'version'>),
      time,
      clusterId: context.consensus.status().clusterId,
      nodeId: context.nodeId,
      quorum,
      elections: all.slice(-ELECTIONS_SHOWN),
      brokers,
      isRebalancing: image.cluster.rebalance !== null,
      topics: image.topicCount,
      partitions: {
        total: image.partitionCount,
        leaderless: troubled.leaderless,
        underReplicated,
        moving: image.moves.begun.size,
        waitingToMove: image.moves.waiting.size,
      },
    }
  }

  async #recoveries(): Promise<RecoveryVerdicts> {
    const { image } = this.#context.metadata
    if (image.cluster.recoveredAt === undefined || troublesOf(image).all.leaderless === 0) return new Map()
    const first = troublesOf(image)
      .examples.leaderless.slice(0, 1)
      .map(row => image.named(row))
    const places = [...first, ...image.partitionsWithoutLeader(RECOVERIES_SHOWN)].map(
      ({ topic, partition }) => ({
        topic: topic.name,
        partition: partition.id,
      }),
    )
    return recoveryVerdicts(this.#context, places, CONTROLLER_MS)
  }

  /** Null: this node is the controller, or gets no answer from it. */
  async #askController(): Promise<AtController | null> {
    const { consensus, nodeId, urlOf, http } = this.#context
    const { leader } = consensus.leadership
    const url = leader === null || leader === nodeId ? undefined : urlOf(leader)
    if (url === undefined) return null
    const node = { http, url, timeoutMs: CONTROLLER_MS }
    // A controller that was just elected has judged no servers yet.
    const judged = callNode(node, routes.listServers).catch(() => null)
    return Promise.all([callNode(node, routes.showQuorum), callNode(node, routes.listBrokers), judged]).then(
      ([quorum, { brokers }, servers]) => ({ quorum, brokers, servers }),
      () => null,
    )
  }
}

/** Adds to a broker of this node's metadata what only the controller hears. */
function withHeartbeats(own: BrokerView, atController: readonly BrokerView[] = []): BrokerView {
  const told = atController.find(one => one.brokerId === own.brokerId && one.brokerEpoch === own.brokerEpoch)
  if (told === undefined) return own
  const {
    resources,
    diskUsedPercent = null,
    health,
    lastHeartbeatAt,
    status,
    statusReason,
    statusSince,
  } = told
  const isLate = status === 'UNREACHABLE' && own.status !== 'OFFLINE'
  return {
    ...own,
    ...(own.drain?.mode === told.drain?.mode && { drain: told.drain }),
    resources,
    diskUsedPercent,
    health,
    lastHeartbeatAt,
    ...(isLate ? { status, statusReason, statusSince } : {}),
  }
}
