import { Exposition } from '../../src/server/metrics/exposition.ts'
import type { KafkaServer } from '../../src/server/storage/kafka-server.ts'
import { startKafkaServer } from '../../src/server/storage/kafka-server.ts'
import { RecordsHealth } from '../../src/server/storage/records-health.ts'
import { RecordsSpace, roomForCompaction } from '../../src/server/storage/records-space.ts'
import { pool } from '../../src/shared/base/memory-pool.ts'
import { type Sender, type Stranger, Strangers } from '../../src/shared/base/strangers.ts'
import type { Clock } from '../../src/shared/io/clock.ts'
import type { ClusterKey } from '../../src/shared/io/cluster-key.ts'
import type { ClientSocket } from '../../src/shared/io/request-client.ts'
import { RequestServer } from '../../src/shared/io/request-server.ts'
import type { Sockets } from '../../src/shared/io/sockets.ts'
import type { Image } from '../../src/shared/metadata/image.ts'
import { Broker } from '../../src/storage-node/broker/broker.ts'
import { KeptLogs } from '../../src/storage-node/broker/cleanup/kept-logs.ts'
import type { RecordEvents, ReplicationEvents } from '../../src/storage-node/broker/events.ts'
import { type HeldPartition, heldOf } from '../../src/storage-node/broker/held-partition.ts'
import { LedFigures } from '../../src/storage-node/broker/led-figures.ts'
import { KAFKA_LISTENER } from '../../src/storage-node/broker/listener.ts'
import type { TierOptions } from '../../src/storage-node/broker/tiers/tiers.ts'
import type { Coordinators } from '../../src/storage-node/coordinators/coordinators.ts'
import { startCoordinators } from '../../src/storage-node/coordinators/coordinators.ts'
import type { LostTransaction } from '../../src/storage-node/coordinators/transactions/lost-transactions.ts'
import type { BrokerEvents } from '../../src/storage-node/node/events.ts'
import { LastRegistration } from '../../src/storage-node/node/last-registration.ts'
import { MetadataNodes } from '../../src/storage-node/node/metadata-nodes.ts'
import { RecentVersions } from '../../src/storage-node/node/recent-versions.ts'
import { StorageNode } from '../../src/storage-node/node/storage-node.ts'
import { RecordRewriter } from '../../src/storage-node/records/compaction/rewriter.ts'
import type { PartitionLog } from '../../src/storage-node/records/partition-log.ts'
import { Records } from '../../src/storage-node/records/records.ts'
import { Registry } from '../../src/storage-node/registry/registry.ts'
import { checkSender } from '../../src/storage-node/rest-api/check-sender.ts'
import type { StorageContext } from '../../src/storage-node/rest-api/context.ts'
import { STORAGE, storageSessionApi } from '../../src/storage-node/rest-api/storage-api.ts'
import type { StartedProcess } from '../invariants/brokers-trust.ts'
import { Violation } from '../invariants/violation.ts'
import { FORMATS } from '../schemas/formats.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'
import { type Lateness, VirtualClock } from '../world/virtual-clock.ts'
import { hostOf, KAFKA_PORT, metadataUrl, STORAGE_PORT } from './addresses.ts'
import { brokerDisk } from './broker-disk.ts'
import { type BrokerMachine, DATA_FOLDER, RECORDS_FOLDER } from './broker-machine.ts'
import { EndpointTable } from './endpoint-table.ts'
import { type FollowedLogsParts, followLogs, keyOfLog } from './followed-logs.ts'
import { openSecurity } from './open-security.ts'
import type { BrokerPlan } from './plan.ts'
import { VirtualHttp } from './virtual-http.ts'
import { type Offer, VirtualDialer } from './virtual-sessions.ts'
import { WatchedCopy } from './watched-copy.ts'
import { type ReplicaObserver, WatchedReplicas } from './watched-replicas.ts'
import type { Answer, Request, Site, Wire } from './wire.ts'

export type TierSite = {
  optionsOf(
    brokerId: number,
    clock: Clock,
    controller: TierOptions['controller'],
  ): Omit<TierOptions, 'uuid' | 'isDiskLow'>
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
  readonly refused: (stranger: Stranger) => void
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

export const DELETE_PATH = '/delete-records'
export const FREE_BYTES_MIN = 1_000_000

/** One run of a storage node, assembled as `server/storage/storage-server.ts` does it, on the virtual clock, disk and wire. */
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
  /** These four are null while the records are being recovered. */
  records: Records | null = null
  node: StorageNode | null = null
  broker: Broker | null = null
  #endpoints: EndpointTable<StorageContext> | null = null
  readonly #damagedAtStart = new Map<PartitionLog, string>()
  #server: RequestServer | null = null
  coordinators: Coordinators | null = null
  registry: Registry | null = null
  kafka: KafkaServer | null = null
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
      if (!this.life.alive) return
      copied(id, version, stateHash)
      this.broker?.metadataChanged()
      this.#tellDamage()
    }

    this.copy = new WatchedCopy(changed, why => onBug(new Violation('B4', `broker ${id} ${why}`)))
    this.#registration = new LastRegistration(machine.disk, DATA_FOLDER, RECORDS_FOLDER)
    this.foundAll = machine.isWhole
  }

  /** Its place on the wire. */
  get nodeId(): number {
    return this.#parts.offset + this.machine.id
  }

  start(): void {
    this.life.enter('call', () => {
      void this.#start().catch(error => {
        if (this.life.alive) this.#parts.diskFailed(error)
      })
    })
  }

  async #start(): Promise<void> {
    const { onBug, wire, plan, key, started, replication: events } = this.#parts
    const { clock } = this
    const { records, keptLogs } = await this.#recover()
    const node = this.#newNode(records)
    this.records = records
    this.node = node
    started({
      brokerId: this.machine.id,
      incarnationId: node.incarnationId,
      foundAll: this.foundAll,
      volume: this.machine.volume,
    })

    const tier = this.#parts.tiers?.optionsOf(this.machine.id, clock, node.controller)
    const broker: Broker = new Broker({
      ...(tier && {
        tier: {
          ...tier,
          uuid: () => this.machine.chance.uuid(),
          isDiskLow: () => broker.writeFault !== null,
        },
      }),
      clusterView: node,
      records,
      clock,
      expiryClock: hasty(clock, this.machine.haste, plan.hastyFromMs),
      limits: plan.limits.broker,
      rewriter: new RecordRewriter(plan.limits.rewrittenBytes),
      room: () => roomForCompaction(this.machine.disk.free, FREE_BYTES_MIN),
      events,
      keptLogs,
      dialer: new VirtualDialer(wire, this, plan.stuckMs),
      observer: held => this.#watched.changed(held),
    })
    this.broker = broker
    const coordinators = this.#startCoordinators(broker, node)
    this.coordinators = coordinators
    const registry = new Registry({
      broker,
      formats: FORMATS,
      bytesMax: 2 ** 30,
      createTopic: async () => {},
      onBug: this.#parts.onBug,
    })
    this.registry = registry
    const kafka = await this.#startKafkaServer(broker, coordinators, node, registry)
    this.kafka = kafka
    const reserve = { folder: RECORDS_FOLDER, freeBytesMin: FREE_BYTES_MIN }
    const space = new RecordsSpace(reserve, { disk: this.machine.disk, clock, log: () => {} }, broker)
    const health = new RecordsHealth({ broker, records, space, expiryClock: clock })

    const context: StorageContext = {
      ...openSecurity(() => node.image, clock),
      broker: node,
      checkSender: (route, call) => checkSender(node, broker, route, call),
      key,
      clock,
      createAuditTopic: async () => {},
      recordsBytes: () => 0,
      figures: new LedFigures(),
      recentVersions: new RecentVersions(),
      lostRecords: () => broker.lostRecords,
      keptLogs: () => broker.keptLogs,
      tiers: () => broker.tiers,
      compactor: () => broker.compactor,
      logOf: (topicId, partition) => broker.held(topicId, partition) ?? null,
      writes: () => broker,
      groups: () => coordinators.groups,
      transactions: () => coordinators.transactions,
      lostTransactions: () => coordinators.lostTransactions,
      records: () => kafka.records,
      registry,
    }
    this.#endpoints = new EndpointTable(STORAGE, context, onBug)
    const sessionApi = storageSessionApi(context, onBug)

    await node.load()
    this.listens = true
    node.start({
      respond: (name, body) => sessionApi.answer(name, body, null),
      changed() {
        broker.metadataChanged()
        registry.metadataChanged()
      },
      health: () => health.report,
      listeners: () =>
        plan.hasListeners ? [{ name: KAFKA_LISTENER, host: hostOf(this.nodeId), port: KAFKA_PORT }] : [],
    })
  }

  #newNode(records: Records): StorageNode {
    const { wire, plan, metadataIds, offset, events, refused, onBug } = this.#parts
    const { machine } = this
    const { id, chance } = machine
    const last = this.#registration.find()
    const isKnown = typeof last?.brokerEpoch === 'number'
    if (isKnown !== machine.hasServed && !machine.isJournalDamaged)
      onBug(new Violation('B8', `broker ${id} finds ${isKnown ? 'a' : 'no'} registration on its disk`))

    const nodes = metadataIds.map(nodeId => ({ id: nodeId, url: metadataUrl(offset + nodeId) }))
    const sender = (): Sender => {
      const { incarnationId, url, clusterId } = this.node!
      return { kind: 'storage', id, incarnationId, url, clusterId }
    }
    return new StorageNode(
      {
        brokerId: id,
        host: hostOf(this.nodeId),
        port: STORAGE_PORT,
        rack: machine.rack,
        hostId: plan.brokers.find(broker => broker.id === id)?.hostId,
        incarnationId: chance.uuid(),
        unansweredId: last?.incarnationId,
        previousBrokerEpoch: last?.brokerEpoch ?? null,
        damaged: last?.damaged ?? [],
        pairedMetadataServiceId: chance.pick([null, chance.pick(metadataIds)]),
        heartbeatIntervalMs: plan.heartbeatMs,
        resources: () => ({ journalFrames: records.nextFrame }),
        folder: DATA_FOLDER,
      },
      {
        metadataNodes: new MetadataNodes(nodes, new VirtualHttp(wire, this, sender).client),
        strangers: new Strangers(() => this.clock.epoch(), refused),
        dialer: new VirtualDialer(wire, this, plan.stuckMs),
        disk: machine.disk,
        clock: this.clock,
        events,
        copy: this.copy,
        recordsWrite: () => records.writing,
        lastRegistration: {
          registers: incarnationId => {
            this.#registration.registers(incarnationId)
            machine.registers()
          },
          lost: partitions => {
            this.#registration.lost(partitions)
            machine.hasServed = false
          },
          registered: brokerEpoch => {
            this.#registration.registered(brokerEpoch)
            machine.registered()
          },
        },
      },
    )
  }

  #startCoordinators(broker: Broker, { controller }: StorageNode): Coordinators {
    const { limits, budgets } = this.#parts.plan
    return startCoordinators(
      { groupDelayMs: 0, groupHeartbeatMs: 5_000, jobBytesMax: budgets?.jobBytes, ...limits.coordinators },
      {
        broker,
        clock: this.clock,
        uuid: () => this.machine.chance.uuid(),
        allocateProducerIds: () => controller.allocateProducerIds(),
        createTopic: async () => {},
        transactionLost: this.#parts.transactionLost,
      },
    )
  }

  #startKafkaServer(
    broker: Broker,
    coordinators: Coordinators,
    node: StorageNode,
    registry: Registry,
  ): Promise<KafkaServer> {
    const { plan, onBug } = this.#parts
    const requestServer: Sockets['requestServer'] = (options, clock, handle) => {
      this.#server = new RequestServer({ ...options, ...plan.limits.server }, clock, (request, ...more) =>
        this.#watch(request, Promise.resolve(handle(request, ...more))),
      )
      return this.#server
    }

    return startKafkaServer(
      {
        listeners: [],
        createsTopics: false,
        sendsFiles: false,
        budgets: {
          requestBytes: plan.limits.server.memoryBytesMax,
          fetchedPartitions: plan.limits.fetchedPartitions,
          jobBytes: 2 ** 24,
          jobBatchBytes: 2 ** 20,
          scheduledMax: 10_000,
          ...plan.budgets,
        },
      },
      {
        ...openSecurity(() => node.image, this.clock),
        sockets: { requestServer },
        clock: this.clock,
        node,
        broker,
        coordinators,
        registry,
        disk: { folder: RECORDS_FOLDER, space: () => ({ diskBytesTotal: 0, diskBytesFree: 0 }) },
        quorum: async () => null,
        onClosing: () => {},
        onBug,
        scrape: new Exposition(),
      },
    )
  }

  /** The checks read all logs before the broker holds them. So it hears only now what they have found. */
  /** The replicas of this process, with their logs and their state. */
  get replicas(): HeldPartition[] {
    return Array.from(this.broker?.replicas ?? [], heldOf)
  }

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
      void this.#stop().then(stopped, this.#parts.onBug)
    })
  }

  async #stop(): Promise<void> {
    await this.node!.stop()
    this.listens = false
    this.coordinators?.stop()
    this.registry?.stop()
    await this.kafka?.stop()
    await this.broker?.stop()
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
    this.#server!.accept(socket, KAFKA_LISTENER)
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
    const held = this.broker?.held(topicId, Number(partition))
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
