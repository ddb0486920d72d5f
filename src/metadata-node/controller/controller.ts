import { DmqError } from 'dmq-wire/base/errors'
import type { Clock } from '../../shared/io/clock.ts'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import type { Random } from '../../shared/io/random.ts'
import type { FeatureLevels } from '../../shared/metadata/features.ts'
import type { Consensus, Leadership } from '../consensus/consensus.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import { BrokerLifecycle } from './brokers/broker-lifecycle.ts'
import type { BrokerLinks } from './brokers/broker-links.ts'
import { HeartbeatCounts } from './brokers/heartbeat-counts.ts'
import { LinkWatch } from './brokers/link-watch.ts'
import { NameChecks } from './brokers/name-checks.ts'
import { ClockWatch } from './clock-watch.ts'
import { commandEvent } from './command-events.ts'
import type { ControllerEvents } from './events.ts'
import { raiseFoundingLevels } from './founding-levels.ts'
import { InSyncReplicas } from './in-sync-replicas.ts'
import { LeaderElections } from './leader-elections.ts'
import { MetadataReports } from './metadata-reports.ts'
import { type AutomaticMoveOptions, AutomaticMoves } from './moves/automatic-moves.ts'
import { InternalReplicas } from './moves/internal-replicas.ts'
import { MoveThrottle } from './moves/move-throttle.ts'
import { ReplicaMoves } from './moves/replica-moves.ts'
import type { ResourcesOf } from './placement/image-view.ts'
import { ProducerIdBlocks } from './producer-id-blocks.ts'
import { Proposer } from './proposer.ts'
import { Publisher } from './sync/publisher.ts'
import { Topics } from './topics.ts'

export type ControllerOptions = {
  readonly nodeId: number
  readonly url: string
  readonly sessionTimeoutMs: number
  /** Time that a broker is ONLINE before leaderships go back to it, for which it is preferred; 0: they never do by themselves. */
  readonly leaderBalanceDelayMs: number
  /** Feature levels of a cluster that is founded now. */
  readonly foundingLevels: FeatureLevels
  readonly moves: AutomaticMoveOptions
  /** Limit for partitions that are moved at the same time, until an operator sets another one. */
  readonly movesMax: number
}

export type ControllerParts = {
  readonly consensus: Consensus
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly random: Random
  readonly key: ClusterKey
  readonly http: HttpClient
  /** The sessions that storage nodes hold with this node. */
  readonly links: BrokerLinks
  readonly events: ControllerEvents
}

/** The duties of the controller, with all their soft state; they end with the leadership. */
export type Duties = {
  readonly term: number
  readonly proposer: Proposer
  readonly topics: Topics
  /** Those under way, by the name of the queue. False: its request was refused. */
  readonly queueCreations: Map<string, Promise<boolean>>
  /** The commits under way that give a queue its `connection.db`, by the name of the queue. */
  readonly databaseClaims: Map<string, Promise<unknown>>
  /** By queue, the change of its outputs that is not committed yet. */
  readonly outputChanges: Map<string, Promise<unknown>>
  readonly brokers: BrokerLifecycle
  readonly isrs: InSyncReplicas
  readonly elections: LeaderElections
  readonly moves: ReplicaMoves
  readonly throttle: MoveThrottle
  readonly automaticMoves: AutomaticMoves
  readonly internalReplicas: InternalReplicas
  readonly producerIds: ProducerIdBlocks
  readonly publisher: Publisher
  readonly linkWatch: LinkWatch
  readonly reports: MetadataReports
  readonly clocks: ClockWatch
}

/**
 * Entry point of this module: the work of the metadata node while it is the controller. Every decision reads the image and
 * becomes one command; nothing but applying that command writes the image.
 */
export class Controller {
  readonly #options: ControllerOptions
  readonly #parts: ControllerParts
  #duties: Duties | null = null
  /** Counts the pushes of all leaderships of this process; `heartbeats` does the same for heartbeats. */
  readonly pushCounts = { done: 0, failed: 0 }
  readonly heartbeats = new HeartbeatCounts()

  constructor(options: ControllerOptions, parts: ControllerParts) {
    this.#options = options
    this.#parts = parts
    parts.metadata.onChange((command, changes) => {
      if (this.#duties === null) return
      this.#duties.publisher.publish()
      const { image, history } = parts.metadata
      const event = commandEvent(image, command, changes)
      if (event !== null) parts.events.done({ ...event, text: history.entries.at(-1)!.text })
    })
    parts.links.onLost((brokerId, brokerEpoch) => this.#duties?.brokers.connectionLost(brokerId, brokerEpoch))
  }

  /** Takes up the duties of the controller, or ends them. Called with every change of leadership. */
  leadershipChanged(leadership: Leadership): void {
    const goesOn = leadership.ready && this.#duties?.term === leadership.term
    if (goesOn) return
    this.stop()
    if (leadership.ready) this.#duties = this.#begin(leadership)
  }

  stop(): void {
    const duties = this.#duties
    this.#duties = null
    if (duties === null) return
    duties.proposer.end()
    duties.brokers.end()
    duties.elections.end()
    duties.automaticMoves.end()
    duties.internalReplicas.end()
    duties.linkWatch.end()
    duties.publisher.stop()
  }

  /** Throws NOT_CONTROLLER. */
  get duties(): Duties {
    if (this.#duties === null) throw new DmqError('NOT_CONTROLLER', 'this node is not the controller')
    return this.#duties
  }

  /** Resources of a broker, as far as this node knows: brokers report them to the controller alone. */
  readonly resourcesOf: ResourcesOf = broker =>
    this.#duties?.brokers.sessions.resourcesOf(broker) ?? broker.resources

  /** Null while another node is the controller: what only the controller knows is not known here. */
  get dutiesOrNull(): Duties | null {
    return this.#duties
  }

  #begin({ term }: Leadership): Duties {
    const { sessionTimeoutMs, leaderBalanceDelayMs, foundingLevels } = this.#options
    const proposer = new Proposer(this.#parts)
    const parts = { ...this.#parts, proposer }
    raiseFoundingLevels(foundingLevels, parts)

    const publisher = new Publisher(this.#identity(term), { ...this.#parts, counts: this.pushCounts })
    const brokers = new BrokerLifecycle(sessionTimeoutMs, {
      ...parts,
      versionOf: brokerId => publisher.versionOf(brokerId),
      becameLate: () => {
        this.heartbeats.late += 1
      },
    })
    publisher.publish()

    const placing = { ...parts, resourcesOf: this.resourcesOf }
    const throttle = new MoveThrottle(this.#options.movesMax, parts)
    const moving = { ...placing, throttle }
    const topics = new Topics(placing)
    const moves = new ReplicaMoves(moving)
    return {
      term,
      proposer,
      queueCreations: new Map(),
      databaseClaims: new Map(),
      outputChanges: new Map(),
      brokers,
      publisher,
      linkWatch: new LinkWatch(sessionTimeoutMs, parts),
      reports: new MetadataReports(parts),
      clocks: new ClockWatch(parts),
      topics,
      producerIds: new ProducerIdBlocks(parts),
      isrs: new InSyncReplicas({ ...parts, brokers }),
      elections: new LeaderElections(leaderBalanceDelayMs, {
        ...parts,
        names: new NameChecks(parts.http, () => proposer.now()),
      }),
      throttle,
      moves,
      internalReplicas: new InternalReplicas({ ...parts, topics, moves }),
      automaticMoves: new AutomaticMoves(this.#options.moves, moving),
    }
  }

  #identity(controllerTerm: number) {
    const { clusterId, recoveryEpoch } = this.#parts.consensus.status()
    const { nodeId: controllerId, url: controllerUrl } = this.#options
    return { clusterId: clusterId ?? '', recoveryEpoch, controllerTerm, controllerId, controllerUrl }
  }
}
