import type { ControllerEvents } from '../../../src/metadata-node/controller/events.ts'
import type { ForeignNode } from '../../../src/shared/base/foreign-nodes.ts'
import { ClusterKey } from '../../../src/shared/io/cluster-key.ts'
import type { RecordEvents, ReplicationEvents } from '../../../src/storage-node/broker/events.ts'
import type { BrokerEvents } from '../../../src/storage-node/node/events.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { MachineClock } from '../world/virtual-clock.ts'
import { CLONE_OFFSET, isOfClone } from './addresses.ts'
import { BrokerMachine } from './broker-machine.ts'
import { BrokerProcess, type BrokerProcessParts } from './broker-process.ts'
import { ControllerDesk } from './controller-desk.ts'
import type { FollowedLogsParts } from './followed-logs.ts'
import type { BrokerPlan } from './plan.ts'
import type { ReplicaObserver } from './watched-replicas.ts'
import { type Request, type Site, Wire } from './wire.ts'

const REGISTRATIONS_KEPT = 4

export type WorldObserver = {
  readonly replicas: ReplicaObserver
  readonly checkLog: FollowedLogsParts['check']
  readonly replication: (brokerId: number) => RecordEvents & ReplicationEvents
  readonly brokers: (brokerId: number) => BrokerEvents
  readonly controller: ControllerEvents
  /** Called for each request to a metadata node. */
  asked(from: number, to: number, request: Request): void
  readonly started: BrokerProcessParts['started']
  /** Called when a storage node has served a request of a node of the other cluster: the clone, or its original. */
  servedOtherCluster(brokerId: number, from: number, what: string): void
  refused(brokerId: number, stranger: ForeignNode): void
  readonly transactionLost: BrokerProcessParts['transactionLost']
  copied(brokerId: number, version: number, hash: string): void
  /** Called when the disk of a storage node has failed, and its process cannot go on. */
  diskFailed(machine: BrokerMachine, error: unknown): void
  /** Called when something in `src/` answers that it has a bug. */
  bug(error: unknown): void
}

/** The storage nodes of a cluster, and what joins them to its metadata nodes. */
export class BrokerWorld {
  readonly cluster: Cluster
  readonly plan: BrokerPlan
  readonly machines: readonly BrokerMachine[]
  readonly wire: Wire
  readonly #observer: WorldObserver
  readonly #key = new ClusterKey('the cluster key of the simulator')
  readonly #desks = new Map<MetadataProcess, ControllerDesk>()
  readonly #offset: number
  #clone: BrokerWorld | null = null
  lossPercent = 0
  tiers: BrokerProcessParts['tiers']

  /** With `original`, this is a clone at other addresses of the same wire. */
  constructor(
    cluster: Cluster,
    plan: BrokerPlan,
    chance: Chance,
    observer: WorldObserver,
    original?: BrokerWorld,
  ) {
    this.#offset = original === undefined ? 0 : CLONE_OFFSET
    if (original !== undefined) original.#clone = this
    this.cluster = cluster
    this.plan = plan
    this.#observer = observer
    this.machines = plan.brokers.map(({ id, rack }) => {
      const clock = { skewMs: chance.between(0, plan.skewMs), rate: 1, granularityMs: chance.pick([0, 0, 1]) }
      return new BrokerMachine(id, rack, new MachineClock(cluster.timeline, clock), chance.fork())
    })

    const { timeline, network } = cluster
    const worldOf = (nodeId: number) => (this.#clone !== null && isOfClone(nodeId) ? this.#clone : this)
    this.wire =
      original?.wire ??
      new Wire({
        timeline,
        links: network.links,
        chance: chance.fork(),
        site: nodeId => worldOf(nodeId).#site(nodeId - worldOf(nodeId).#offset),
        isPowered: nodeId => worldOf(nodeId).#isPowered(nodeId - worldOf(nodeId).#offset),
        lossPercent: () => this.lossPercent,
      })
  }

  machine(id: number): BrokerMachine {
    return this.machines.find(machine => machine.id === id)!
  }

  /** Returns the offset up to which some broker has told the records of a log to be committed. `name`: `<topic id>-<partition>.<number>`. */
  committedEnd(name: string): number {
    const [, topicId, partition] = /^(.+)-(\d+)\.\d+$/.exec(name)!
    const key = keyOf({ topicId: topicId!, id: Number(partition) })
    return Math.max(...this.machines.map(({ logs }) => logs.get(key)?.highWatermark ?? 0))
  }

  #isPowered(nodeId: number): boolean {
    return this.machines.find(({ id }) => id === nodeId)?.powered ?? this.cluster.network.isPowered(nodeId)
  }

  #site(nodeId: number): Site | null {
    const machine = this.machines.find(({ id }) => id === nodeId)
    if (machine !== undefined) return machine.process
    // In a clone, brokers have names that do not resolve until they register.
    const process = this.cluster.machines[nodeId - 1]?.process ?? null
    return process === null ? null : (this.#desks.get(process) ?? null)
  }

  // Metadata nodes.

  opened(process: MetadataProcess): void {
    const { wire, plan, cluster } = this
    const { controller: events, bug } = this.#observer
    const asked: WorldObserver['asked'] = (from, to, request) => {
      const machine = this.machines.find(({ id }) => id === from)
      if (machine !== undefined && request.method === 'POST' && /\/brokers(\?|$)/.test(request.path))
        machine.registrations = [...machine.registrations, request].slice(-REGISTRATIONS_KEPT)
      this.#observer.asked(from, to, request)
    }
    this.#desks.set(
      process,
      new ControllerDesk(process, {
        wire,
        cluster,
        offset: this.#offset,
        plan,
        key: this.#key,
        events,
        asked,
        onBug: bug,
      }),
    )
    process.life.onEnd(() => void this.#desks.delete(process))
  }

  desk(process: MetadataProcess): ControllerDesk | undefined {
    return this.#desks.get(process)
  }

  /** The desk of the controller at work. Null: there is none. */
  get controller(): ControllerDesk | null {
    let newest: ControllerDesk | null = null
    for (const desk of this.#desks.values()) {
      const duties = desk.controller.dutiesOrNull
      if (duties !== null && duties.term > (newest?.controller.dutiesOrNull?.term ?? -1)) newest = desk
    }
    return newest
  }

  // Storage nodes.

  start(machine: BrokerMachine): void {
    if (machine.process !== null) return
    machine.powered = true
    const { replicas: observer, checkLog, started, brokers, copied, replication, bug: onBug } = this.#observer
    const process = new BrokerProcess(machine, {
      timeline: this.cluster.timeline,
      wire: this.wire,
      plan: this.plan,
      lateness: this.cluster.plan.lateness,
      tiers: this.tiers,
      key: this.#key,
      metadataIds: this.cluster.ids,
      offset: this.#offset,
      served: (from, what) => {
        if (isOfClone(from) !== isOfClone(this.#offset))
          this.#observer.servedOtherCluster(machine.id, from, what)
      },
      refused: stranger => this.#observer.refused(machine.id, stranger),
      events: brokers(machine.id),
      observer,
      checkLog,
      started,
      copied,
      transactionLost: this.#observer.transactionLost,
      replication: replication(machine.id),
      diskFailed: error => this.#observer.diskFailed(machine, error),
      onBug,
    })

    machine.process = process
    process.start()
  }

  /** Ends the process at once. Its machine, and what it wrote, live on. */
  kill(machine: BrokerMachine): void {
    const { process } = machine
    if (process === null) return
    machine.process = null
    process.life.end()
    process.ended()
  }

  losePower(machine: BrokerMachine): void {
    machine.powered = false
    this.kill(machine)
    machine.losePower()
  }

  stop(machine: BrokerMachine, stopped: () => void): void {
    const { process } = machine
    if (process === null || process.isStopping || !process.listens) return
    process.stop(() => {
      if (machine.process !== process) return
      this.kill(machine)
      stopped()
    })
  }

  pause({ process }: BrokerMachine, ms: number): void {
    process?.life.pause(ms, this.cluster.timeline)
  }
}
