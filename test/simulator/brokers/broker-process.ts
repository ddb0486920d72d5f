import { type AssembledNode, assembleStorageNode } from '../../../src/server/storage/assembly.ts'
import type { AssemblyEvents, AssemblyWorld } from '../../../src/server/storage/assembly-parts.ts'
import { type ForeignNode, ForeignNodes } from '../../../src/shared/base/foreign-nodes.ts'
import { pool } from '../../../src/shared/base/memory-pool.ts'
import type { ObjectStore } from '../../../src/shared/io/bucket.ts'
import type { Clock } from '../../../src/shared/io/clock.ts'
import type { ClusterKey } from '../../../src/shared/io/cluster-key.ts'
import type { ClientSocket } from '../../../src/shared/io/request-client.ts'
import { RequestServer } from '../../../src/shared/io/request-server.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import type { Broker } from '../../../src/storage-node/broker/broker.ts'
import { KeptLogs } from '../../../src/storage-node/broker/cleanup/kept-logs.ts'
import type { RecordEvents, ReplicationEvents } from '../../../src/storage-node/broker/events.ts'
import { type HostedPartition, hostedOf } from '../../../src/storage-node/broker/hosted-partition.ts'
import { KAFKA_LISTENER } from '../../../src/storage-node/broker/listener.ts'
import { type TierOptions, WITHOUT_BUCKET } from '../../../src/storage-node/broker/tiers/tiers.ts'
import type { LostTransaction } from '../../../src/storage-node/coordinators/transactions/lost-transactions.ts'
import type { BrokerEvents } from '../../../src/storage-node/node/events.ts'
import type { LastRegistration } from '../../../src/storage-node/node/last-registration.ts'
import type { StorageNode } from '../../../src/storage-node/node/storage-node.ts'
import { RecordRewriter } from '../../../src/storage-node/records/compaction/rewriter.ts'
import type { PartitionLog } from '../../../src/storage-node/records/partition-log.ts'
import { Records } from '../../../src/storage-node/records/records.ts'
import type { StorageContext } from '../../../src/storage-node/rest-api/context.ts'
import { STORAGE } from '../../../src/storage-node/rest-api/storage-api.ts'
import { excused } from '../excuses.ts'
import type { StartedProcess } from '../invariants/brokers-trust.ts'
import { Violation } from '../invariants/violation.ts'
import { FORMATS } from '../schemas/formats.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'
import { type Lateness, VirtualClock } from '../world/virtual-clock.ts'
import { hostOf, KAFKA_PORT } from './addresses.ts'
import { assemblyOptionsOf } from './assembly-options.ts'
import { brokerDisk } from './broker-disk.ts'
import { type BrokerMachine, RECORDS_FOLDER } from './broker-machine.ts'
import { EndpointTable } from './endpoint-table.ts'
import { type FollowedLogsParts, followLogs, keyOfLog } from './followed-logs.ts'
import { openSecurity } from './open-security.ts'
import type { BrokerPlan } from './plan.ts'
import { VirtualHttp } from './virtual-http.ts'
import { type Offer, VirtualDialer } from './virtual-sessions.ts'
import { WatchedCopy } from './watched-copy.ts'
import { WatchedRegistration } from './watched-registration.ts'
import { type ReplicaObserver, WatchedReplicas } from './watched-replicas.ts'
import type { Answer, Request, Site, Wire } from './wire.ts'

export type TierSite = {
  bucketOf(clock: Clock): ObjectStore
  eventsOf(brokerId: number): TierOptions['events']
  /** Called once a node is assembled. */
  watch?(node: StorageNode, clock: Clock): void
  /** Called before a leader deletes records for a client. */
  deletes(key: string, before: number): void
}

export type BrokerProcessParts = {
  readonly timeline: Timeline
  readonly wire: Wire
  readonly plan: BrokerPlan
  readonly lateness: Lateness
  readonly key: ClusterKey
  /** Left out: storage nodes have no bucket. */
  readonly tiers?: TierSite | undefined
  readonly metadataIds: readonly number[]
  /** Added to the ids of its cluster on the wire. */
  readonly offset: number
  /** Called when a request is served. `from`: the place of its sender on the wire. */
  readonly served: (from: number, what: string) => void
  readonly refused: (stranger: ForeignNode) => void
  readonly events: BrokerEvents
  readonly observer: ReplicaObserver
  readonly checkLog: FollowedLogsParts['check']
  readonly replication: RecordEvents & ReplicationEvents
  readonly started: (process: StartedProcess) => void
  readonly transactionLost: (transaction: LostTransaction) => void
  readonly copied: (brokerId: number, version: number, hash: string) => void
  /** Called when the disk has failed, which ends the process. */
  readonly diskFailed: (error: unknown) => void
  readonly onBug: (error: unknown) => void
}

// A run fails if anybody reads memory that was given back.
pool.limits = { pieceBytesMin: 64, idleBytesMax: 64 * 1024, spoils: true }

const DISK_BYTES = 2 ** 40

export const DELETE_PATH = '/delete-records'

/** One run of a storage node, as the server assembles it, on the virtual clock, disk and wire. */
export class BrokerProcess implements Site {
  readonly machine: BrokerMachine
  readonly life: ProcessLife
  readonly clock: VirtualClock
  readonly copy: WatchedCopy
  /** Set when the disk has everything that the processes before this one had. */
  readonly foundAll: boolean
  readonly #parts: BrokerProcessParts
  readonly #watched: WatchedReplicas
  readonly #registration: LastRegistration
  /** These are null while the records are being recovered. */
  records: Records | null = null
  assembled: AssembledNode | null = null
  #endpoints: EndpointTable<StorageContext> | null = null
  readonly #damagedAtStart = new Map<PartitionLog, string>()
  /** Requests that have no answer yet. */
  readonly unanswered = new Set<unknown>()
  listens = false
  isStopping = false

  constructor(machine: BrokerMachine, parts: BrokerProcessParts) {
    const { timeline, lateness, observer, copied, onBug } = parts
    const { id, chance } = machine
    this.machine = machine
    this.#parts = parts
    this.life = new ProcessLife()
    this.clock = new VirtualClock(timeline, machine.clock, this.life, chance, lateness)
    this.#watched = new WatchedReplicas(id, machine.logs, observer)

    const changed = ({ version, stateHash }: Image): void => {
      if (this.life.alive) copied(id, version, stateHash)
    }

    this.copy = new WatchedCopy(changed, why => onBug(new Violation('B4', `broker ${id} ${why}`)))
    this.#registration = new WatchedRegistration(machine)
    this.foundAll = machine.isWhole
  }

  /** Its place on the wire. */
  get nodeId(): number {
    return this.#parts.offset + this.machine.id
  }

  get node(): StorageNode | null {
    return this.assembled?.node ?? null
  }

  get broker(): Broker | null {
    return this.assembled?.broker ?? null
  }

  start(): void {
    this.life.enter('call', () => {
      void this.#start().catch(error => {
        if (this.life.alive) this.#parts.diskFailed(error)
      })
    })
  }

  async #start(): Promise<void> {
    const { onBug, plan, started, tiers } = this.#parts
    const { machine } = this
    const recovered = await this.#recover()
    const isKnown = typeof this.#registration.find()?.brokerEpoch === 'number'
    if (isKnown !== machine.hasServed && !excused('registration-lost', machine.isJournalDamaged))
      onBug(
        new Violation('B8', `broker ${machine.id} finds ${isKnown ? 'a' : 'no'} registration on its disk`),
      )

    this.records = recovered.records
    const assembled = await assembleStorageNode({
      options: assemblyOptionsOf(machine, this.#parts),
      world: this.#world(),
      recovered: { ...recovered, registration: this.#registration },
      events: this.#events(),
    })
    if (!this.life.alive) return
    this.assembled = assembled
    const { incarnationId } = assembled.node
    started({ brokerId: machine.id, incarnationId, foundAll: this.foundAll, volume: machine.volume })
    tiers?.watch?.(assembled.node, this.clock)
    this.#endpoints = new EndpointTable(STORAGE, assembled.context, onBug)
    this.listens = true
    assembled.start({
      listeners: () =>
        plan.hasListeners ? [{ name: KAFKA_LISTENER, host: hostOf(this.nodeId), port: KAFKA_PORT }] : [],
      changed: () => queueMicrotask(() => this.#tellDamage()),
    })
  }

  #world(): AssemblyWorld {
    const { wire, plan, key, tiers } = this.#parts
    const { machine, clock, copy } = this
    return {
      ...openSecurity(() => copy.image, clock),
      disk: machine.disk,
      diskSpace: () => {
        const diskBytesFree = Math.min(DISK_BYTES, machine.disk.free)
        return { diskBytesTotal: DISK_BYTES, diskBytesUsed: DISK_BYTES - diskBytesFree, diskBytesFree }
      },
      clock,
      expiryClock: clock,
      cleanupClock: hasty(clock, machine.haste, plan.hastyFromMs),
      uuid: () => machine.chance.uuid(),
      key,
      copy,
      network: {
        http: sender =>
          new VirtualHttp(wire, this, () => ({ kind: 'storage', id: machine.id, ...sender() })).client,
        toController: new VirtualDialer(wire, this, plan.stuckMs),
        toBrokers: new VirtualDialer(wire, this, plan.stuckMs),
        requestServer: (options, _, handle) =>
          new RequestServer({ ...options, ...plan.limits.server }, clock, (request, ...more) =>
            this.#watch(request, Promise.resolve(handle(request, ...more))),
          ),
      },
      bucket: tiers?.bucketOf(clock) ?? null,
      formats: FORMATS,
      rewriter: new RecordRewriter(plan.limits.rewrittenBytes),
    }
  }

  #events(): AssemblyEvents {
    const { events, replication, tiers, refused, transactionLost, onBug } = this.#parts
    return {
      node: events,
      records: replication,
      tiers: tiers?.eventsOf(this.machine.id) ?? WITHOUT_BUCKET.events,
      strangers: new ForeignNodes(() => this.clock.epoch(), refused),
      observer: held => this.#watched.changed(held),
      transactionLost,
      log: () => {},
      onClosing: () => {},
      onBug,
    }
  }

  /** The replicas of this process, with their logs and their state. */
  get replicas(): HostedPartition[] {
    return Array.from(this.broker?.replicas ?? [], hostedOf)
  }

  /** The checks read all logs before the broker holds them. So it hears only now what they have found. */
  #tellDamage(): void {
    for (const [log, reason] of this.#damagedAtStart) {
      if (!this.replicas.some(held => held.hasLog && held.log === log)) continue
      this.#damagedAtStart.delete(log)
      log.damage.onDamaged(reason)
    }
  }

  async #recover(): Promise<{ records: Records; keptLogs: KeptLogs }> {
    const { timeline, plan, onBug, diskFailed } = this.#parts
    const { machine } = this
    const { logs, id } = machine
    const options = { ...plan.limits.records, folder: RECORDS_FOLDER }
    const records = await Records.open(options, {
      disk: brokerDisk(machine, this.life, timeline, plan.diskMs),
      clock: this.clock,
      salt: id,
      events: {
        damaged: text => {
          if (!machine.isJournalDamaged) onBug(new Violation('B1', `broker ${id} finds damage: ${text}`))
        },
        lost: logs => {
          if (!machine.isJournalDamaged) onBug(new Violation('B1', `broker ${id} has lost records`))
          this.#registration.lost(logs)
          for (const key of logs?.map(keyOfLog) ?? [...machine.logs.keys()]) machine.logs.delete(key)
        },
        waits: () => {},
        failed: diskFailed,
      },
    })

    for (const log of records.logs)
      log.damage.onDamaged = reason => void this.#damagedAtStart.set(log, reason)
    const isRegistered = () => this.copy.image.broker(id)?.brokerEpoch === this.node!.brokerEpoch
    const keptLogs = new KeptLogs({ disk: machine.disk, folder: RECORDS_FOLDER, records })
    await followLogs(records, { brokerId: id, logs, keptLogs, isRegistered, check: this.#parts.checkLog })
    return { records, keptLogs }
  }

  /** Stops the process the way a service is stopped. */
  stop(stopped: () => void): void {
    this.isStopping = true
    this.life.enter('call', () => {
      const closePort = (): void => {
        this.listens = false
      }
      void this.assembled!.stop(closePort).then(stopped, this.#parts.onBug)
    })
  }

  /** Ends the reports about its replicas. */
  ended(): void {
    this.#watched.end()
  }

  /** Accepts the session of another storage node, which copies records from here. */
  acceptSession({ from, meet }: Offer): void {
    meet({
      refusal: () => null,
      proven: (hello, session) => {
        const { respond, closed } = this.broker!.followedBy(hello, session)
        return { closed, respond: (name, body) => this.#tell(from, name, respond(name, body)) }
      },
    })
  }

  /** Returns the same promise, so that an answer takes as many turns as without the simulator. */
  #tell<T extends { readonly status: number }>(from: number, what: string, answer: Promise<T>): Promise<T> {
    answer.then(
      ({ status }) => status < 300 && this.#parts.served(from, what),
      () => {},
    )
    return answer
  }

  acceptClient(socket: ClientSocket): void {
    this.assembled!.kafka.server.accept(socket, KAFKA_LISTENER)
  }

  serve(from: number, request: Request): Promise<Answer> {
    const isDeletion = request.path === DELETE_PATH
    const answer = isDeletion
      ? this.#deleteRecords(request.body as { key: string })
      : this.#endpoints!.answer(request)
    return this.#watch(request, this.#tell(from, request.path, answer))
  }

  #watch<T>(request: unknown, answer: Promise<T>): Promise<T> {
    this.unanswered.add(request)
    return answer.finally(() => this.unanswered.delete(request))
  }

  /** Deletes the older half of a partition's records, as retention does. */
  async #deleteRecords({ key }: { key: string }): Promise<Answer> {
    const [topicId, partition] = key.split('/') as [string, string]
    const held = this.broker?.hosted(topicId, Number(partition))
    if (held?.isLeader !== true) return { status: 503, body: null }
    const before = Math.ceil((held.start + held.highWatermark) / 2)
    this.#parts.tiers?.deletes(key, before)
    await held.deleteBefore(before)
    return { status: 200, body: null }
  }
}

function hasty(clock: Clock, haste: number, fromMs = 0): Clock {
  return {
    monotonic: () => clock.monotonic(),
    epoch: () => clock.epoch(),
    afterPending: callback => clock.afterPending(callback),
    timer: (ms, callback) => clock.timer(ms < fromMs ? ms : ms / haste, callback),
  }
}
