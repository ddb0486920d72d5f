import type { ControllerEvents } from '../../../src/metadata-node/controller/events.ts'
import type { ForeignNode } from '../../../src/shared/base/foreign-nodes.ts'
import type { Command } from '../../../src/shared/metadata/command.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../src/shared/metadata/internal-topics.ts'
import { countOf, membersOf } from '../../../src/shared/metadata/replication.ts'
import type { RecordEvents, ReplicationEvents } from '../../../src/storage-node/broker/events.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import type { BrokerEvents } from '../../../src/storage-node/node/events.ts'
import type { Chance } from '../../harness/chance.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { excused } from '../excuses.ts'
import { BrokerInvariants, type VersionObserver } from '../invariants/brokers.ts'
import { EndInvariants } from '../invariants/brokers-ends.ts'
import { checkFencing } from '../invariants/brokers-fencing.ts'
import { LagInvariants } from '../invariants/brokers-lag.ts'
import { LogInvariants } from '../invariants/brokers-logs.ts'
import { show } from '../invariants/brokers-names.ts'
import { OrderInvariants } from '../invariants/brokers-order.ts'
import { RecordInvariants } from '../invariants/brokers-records.ts'
import { RetryInvariants } from '../invariants/brokers-retries.ts'
import { Violation } from '../invariants/violation.ts'
import { drawPlan, type Plan, withSteadyClocks } from '../plan.ts'
import { Run, type RunOptions } from '../run.ts'
import type { Witness, WitnessParts } from '../witness.ts'
import { isOfClone } from './addresses.ts'
import type { BrokerMachine } from './broker-machine.ts'
import type { BrokerCounter } from './coverage.ts'
import { hasStruck } from './disk-faults.ts'
import { InSyncLogs } from './in-sync-logs.ts'
import type { Layer } from './layer.ts'
import { BrokerLiveness } from './liveness.ts'
import { BrokerNemesis } from './nemesis.ts'
import { Operator } from './operator.ts'
import { type BrokerPlan, calmer, drawBrokerPlan } from './plan.ts'
import { brokerPathsOf, pathsOf } from './tally.ts'
import type { ActingReplica } from './watched-replicas.ts'
import { BrokerWitness } from './witness.ts'
import { BrokerWorkload } from './workload.ts'
import { BrokerWorld } from './world.ts'

const ASK_AGAIN_MS = 2_000
const ASK_MS = 10_000
const SEGMENT_BYTES_OF_QUEUES = 32_768
/** Why a follower may be unable to go on where the bucket ends. */
const WAITS_FOR_BUCKET = /bucket|upload|the request has failed/

const COPIED_BY = {
  push: 'copiesByPush',
  pull: 'copiesByPull',
  snapshot: 'copiesBySnapshot',
  disk: 'copiesFromDisk',
} as const

export type BrokerRunOptions = RunOptions & { readonly brokers: number; readonly layers?: readonly Layer[] }

/** The whole system: metadata nodes with their controller, storage nodes with logs, producers and operators. */
export class BrokerRun extends Run {
  readonly brokerPlan: BrokerPlan
  readonly invariants: BrokerInvariants
  readonly recordInvariants: RecordInvariants
  readonly #inSyncLogs: InSyncLogs
  readonly world: BrokerWorld
  readonly records: BrokerWorkload
  readonly operator: Operator
  readonly brokerNemesis: BrokerNemesis
  readonly #ends: EndInvariants
  readonly #retries = new RetryInvariants()
  readonly #decommissioned = new Set<string>()
  readonly layers: readonly Layer[]

  constructor(options: BrokerRunOptions) {
    super(options)
    this.layers = options.layers ?? []
    // This workload stays off: nobody writes past the controller.
    this.workload.stopped = true
    const chance = this.chance.fork()
    const coverage = this.coverage
    const drawn = this.drawBrokerPlan(chance.fork(), options.brokers)
    this.brokerPlan = this.layers.reduceRight(
      (plan, layer) => layer.plan?.(plan, chance.fork()) ?? plan,
      drawn,
    )

    const { careful, controller } = this.brokerPlan
    const given = { mayLose: !careful, movesMax: controller.movesMax }
    this.invariants = new BrokerInvariants(seen => this.#versionSeen(seen), given)
    this.recordInvariants = new RecordInvariants(this.invariants.trust, () =>
      coverage.add('committedRecordsLost'),
    )
    this.#ends = new EndInvariants(this.recordInvariants)

    const order = new OrderInvariants()
    const logs = new LogInvariants(this.recordInvariants, order, counter => coverage.add(counter))
    this.world = new BrokerWorld(this.cluster, this.brokerPlan, chance.fork(), {
      replicas: this.#replicaObserver(),
      checkLog: work => this.#guarded(() => work(logs)),
      replication: brokerId => this.#replicationEvents(brokerId),
      brokers: brokerId => this.#brokerEvents(brokerId),
      controller: this.#controllerEvents(),
      asked: (from, to, { path }) => {
        if (path.endsWith('/controller'))
          this.#guarded(() => this.#retries.asked(from, to, this.timeline.now))
      },
      started: process => this.invariants.trust.started(process),
      servedOtherCluster: (brokerId, from, what) => this.servedOtherCluster(brokerId, from, what),
      refused: (brokerId, stranger) => this.#refused(brokerId, stranger),
      transactionLost: lost => this.trace.note(0, 'lost', () => JSON.stringify(lost)),
      copied: (brokerId, version, hash) =>
        this.#guarded(() => this.invariants.copied(brokerId, version, hash)),
      diskFailed: (machine, error) => {
        const cannotNoteLoss = machine.isJournalDamaged && (error as NodeJS.ErrnoException).code === 'ENOSPC'
        if (hasStruck(error) || excused('loss-not-noted', cannotNoteLoss))
          this.brokerNemesis.diskFailed(machine)
        else this.#bug(error)
      },
      bug: error => this.#bug(error),
    })

    const { world } = this
    this.#inSyncLogs = new InSyncLogs(world, this.invariants, this.recordInvariants)
    this.records = new BrokerWorkload({
      world,
      chance: chance.fork(),
      records: this.recordInvariants,
      order,
      coverage,
    })

    this.operator = new Operator({ world, chance: chance.fork(), workload: this.records, coverage })
    this.brokerNemesis = new BrokerNemesis({
      world,
      moves: this.operator,
      chance: chance.fork(),
      coverage,
      trace: this.trace,
      allInSync: () => this.allInSync(),
      isCopied: machine => this.#isCopied(machine),
      strikeController: ms => {
        const machine = this.workload.leader()
        if (machine !== null) this.nemesis.machines.strike('kill', machine, ms)
      },
    })
  }

  #bug(error: unknown): void {
    this.witness.fail(
      error instanceof Violation ? error : new Violation('bug', String((error as Error).stack)),
    )
  }

  protected override drawPlan(
    chance: Chance,
    { nodes, layers }: RunOptions & Pick<BrokerRunOptions, 'layers'>,
  ): Plan {
    const plan = calmer(drawPlan(chance, nodes), chance, nodes)
    if (!layers?.some(layer => layer.createsQueues)) return plan
    excused('limit-raised', plan.segmentBytes < SEGMENT_BYTES_OF_QUEUES, 'segmentBytes')
    return { ...withSteadyClocks(plan), segmentBytes: Math.max(plan.segmentBytes, SEGMENT_BYTES_OF_QUEUES) }
  }

  protected drawBrokerPlan(chance: Chance, brokers: number): BrokerPlan {
    return drawBrokerPlan(chance, brokers)
  }

  /** Fails the run: a clone and its original must have nothing to do with each other. */
  servedOtherCluster(brokerId: number, from: number, what: string): void {
    // Anybody may ask which process runs.
    if (what.includes('/storage/status')) return
    const [whose, sender] = isOfClone(from) ? ['original', 'clone'] : ['clone', 'original']
    this.witness.fail(
      new Violation(
        'B16',
        `broker ${brokerId} of the ${whose} has served ${what} to a node of the ${sender}`,
      ),
    )
  }

  #refused(brokerId: number, stranger: ForeignNode): void {
    if (this.layers.some(layer => layer.expectsRefusal?.(brokerId, stranger))) return
    this.witness.fail(
      new Violation(
        'B16',
        `broker ${brokerId} takes a node of its cluster for a stranger: ${JSON.stringify(stranger)}`,
      ),
    )
  }

  protected override newWitness(parts: WitnessParts): Witness {
    return new BrokerWitness(parts, {
      opened: process => {
        this.invariants.watch(process)
        this.world.opened(process)
      },
      changed: (process, leadership) => {
        if (leadership.ready) this.#countFailover()
        this.world.desk(process)?.changed(leadership)
      },
    })
  }

  protected override async phases(): Promise<void> {
    const { layers } = this
    for (const layer of layers) layer.attach(this)
    await this.boot()
    for (const layer of layers) await layer.prepare?.()
    await this.work()
    for (const layer of layers) layer.start?.()
    this.nemesis.start()
    this.brokerNemesis.start()
    await this.advance(this.timeline.now + this.plan.chaosMs)
    for (const layer of layers) layer.stopFaults?.()
    await this.peace()
    for (const layer of layers) await layer.settle?.()
  }

  /** Starts all nodes, and waits until the storage nodes are ONLINE. */
  protected async boot(): Promise<void> {
    this.trace.note(0, 'plan', () => JSON.stringify(this.brokerPlan))
    await this.found()
    this.brokerNemesis.boot()

    const online = () => (this.operator.image?.brokers() ?? []).filter(({ status }) => status === 'ONLINE')
    await this.until(() => online().length === this.world.machines.length, 20_000, 'all brokers are ONLINE')
  }

  /** Creates a topic of whose replicas two must be in sync. */
  createTopic(topicName: string, numPartitions: number, config = {}, replicationFactor = 3): Promise<void> {
    const isTiered = !INTERNAL_TOPICS.has(topicName) && !('cleanup.policy' in config)
    const body = {
      topicName,
      numPartitions,
      replicationFactor,
      config: {
        ...config,
        ...(isTiered && this.brokerPlan.tier?.configFor(config)),
        'min.insync.replicas': `${Math.min(2, replicationFactor)}`,
      },
    }
    return this.askUntil('POST', '/topics', body, image => image.topic(topicName) !== undefined)
  }

  /** Sends a request to the controller until the metadata shows its effect. A request is lost when the controller changes. */
  async askUntil(
    method: string,
    path: string,
    body: object | undefined,
    isDone: (image: Image) => boolean,
  ): Promise<void> {
    const hasEffect = (): boolean => this.operator.image !== null && isDone(this.operator.image)
    const ask = (): void => {
      if (hasEffect()) return
      void this.operator.ask(method, path, body)
      this.timeline.after(ASK_AGAIN_MS, ask)
    }

    ask()
    await this.until(hasEffect, ASK_MS, `${method} ${path} has its effect`)
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.timeline.after(ms, resolve))
  }

  /** Lets time pass until something that waits for it has ended. */
  runToEnd(running: Promise<unknown>, ms: number, what: string): Promise<void> {
    let isOver = false
    void running.catch(error => this.witness.fail(error)).then(() => (isOver = true))
    return this.until(() => isOver, ms, what)
  }

  /** Starts the operator and the producers. */
  protected async work(): Promise<void> {
    this.operator.start()
    this.records.start()
  }

  protected async peace(): Promise<void> {
    await new BrokerLiveness(this).play()
  }

  /** Returns whether all replicas are in sync and all brokers are there, by the newest metadata. */
  protected allInSync(): boolean {
    const { image } = this.operator
    if (image === null || image.version !== this.invariants.version) return false
    const full = image.topicNames
      .flatMap(name => image.partitionsOf(image.topic(name)!))
      .every(({ isr, replicas }) => countOf(isr) === replicas.length)
    // A broker may have been away without the metadata knowing it, if its new process has not registered yet.
    const isThere = (epoch: number | null | undefined, id: number): boolean =>
      image.isActive(id) && image.broker(id)?.brokerEpoch === epoch
    return full && this.world.machines.every(({ id, process }) => isThere(process?.node?.brokerEpoch, id))
  }

  #isCopied({ id }: BrokerMachine): boolean {
    const { image } = this.operator
    if (image === null || image.version !== this.invariants.version) return false
    const held = image.rowsWithReplicaOn(id).map(row => image.partition(row))
    const areElsewhere = held.every(({ replicas, isr, elr }) =>
      membersOf(replicas, isr | elr).some(member => member !== id),
    )
    // A disk that was lost still counts, until its broker has registered again.
    return areElsewhere && this.world.machines.every(({ isWhole }) => isWhole)
  }

  /** Counts a controller that takes over while a broker is away and the metadata takes it to be there. */
  #countFailover(): void {
    const image = this.cluster.processes.find(({ node }) => node !== null)?.node?.metadata.image
    const away = this.world.machines.some(
      ({ id, process }) => process === null && image?.isActive(id) === true,
    )
    if (away) this.coverage.add('failoversDuringBrokerLoss')
  }

  /** Reports a failed check at once. An error thrown in the middle of the code under test would be taken for a failure of that code. */
  #guarded(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.witness.fail(error as Error)
      throw error
    }
  }

  #versionSeen({ process, image, command, partitions, brokers }: Parameters<VersionObserver>[0]): void {
    this.#checkFencing(process, command)
    const count = (counters: readonly BrokerCounter[]): void => {
      for (const counter of counters) this.coverage.add(counter)
    }
    this.trace.note(0, 'version', () => `${image.version}: ${JSON.stringify(command)}`)
    for (const { before, now } of partitions) {
      this.trace.note(0, 'becomes', () => show(image, now))
      if (before !== null) count(pathsOf(command, before, now))
      for (const layer of this.layers) layer.partitionChanged?.(image, before, now)
    }
    for (const layer of this.layers) layer.versionSeen?.(image, command)
    if (command.type === 'UpdateISRCommand') this.#inSyncLogs.changed(partitions)

    for (const { before, now } of brokers) {
      this.trace.note(
        0,
        'broker',
        () => `${now.brokerId} is ${now.status}: ${now.statusReason}, epoch ${now.brokerEpoch}`,
      )
      count(brokerPathsOf(command, before, now))
    }

    this.#countDecommissions(image)
  }

  #checkFencing(process: MetadataProcess, command: Command): void {
    if (command.type !== 'UpdateBrokerStatusCommand') return
    const desk = this.world.desk(process)
    const leads = desk !== undefined && desk.controller.dutiesOrNull !== null
    checkFencing({
      command,
      leadsForMs: leads ? this.timeline.now - desk.leadsSince : null,
      sessionTimeoutMs: this.brokerPlan.controller.sessionTimeoutMs,
      process: this.world.machine(command.brokerId).process,
    })
  }

  #countDecommissions(image: Image): void {
    for (const { brokerId, drain } of image.brokers()) {
      if (drain?.mode !== 'DECOMMISSION' || drain.replicas === 0) continue
      const name = `${brokerId} ${drain.since}`
      if (this.#decommissioned.has(name) || image.rowsWithReplicaOn(brokerId).length > 0) continue
      this.#decommissioned.add(name)
      this.coverage.add('decommissionsCompleted')
    }
  }

  #replicaObserver() {
    const noteReplica = (replica: ActingReplica, what: string): void =>
      this.trace.note(
        replica.brokerId,
        what,
        () =>
          `${replica.key} in epoch ${replica.epoch}, end ${replica.log.records.length}, committed ${replica.log.highWatermark}`,
      )
    const lags = new LagInvariants({
      now: () => this.timeline.now,
      guarded: check => this.#guarded(check),
      silenceEnded: () => this.coverage.add('writesAfterSilence'),
      lagMs: this.brokerPlan.limits.broker.lagMs,
    })
    return {
      changed: (held: HostedPartition) => {
        lags.watch(held)
        this.#guarded(() => this.#ends.check(held))
      },
      leads: (replica: ActingReplica) =>
        this.#guarded(() => {
          const { key, brokerId, epoch, log } = replica
          noteReplica(replica, 'leads')
          this.invariants.acts(key, brokerId, epoch)
          this.recordInvariants.leads(key, brokerId, epoch, log)
        }),
      leadsNoMore: (replica: ActingReplica) => {
        noteReplica(replica, 'resigns')
        this.recordInvariants.leadsNoMore(replica.key, replica.brokerId)
      },
      commits: (replica: ActingReplica) =>
        this.#guarded(() => {
          noteReplica(replica, 'commits')
          this.#inSyncLogs.commits(replica)
        }),
    }
  }

  #replicationEvents(brokerId: number): RecordEvents & ReplicationEvents {
    const note = (what: string) => (event: object) =>
      this.trace.note(brokerId, what, () => JSON.stringify(event))
    const wrong = (event: object): void =>
      this.witness.fail(new Violation('B1', `broker ${brokerId}: ${JSON.stringify(event)}`))
    const ofDamage = (event: object): void => {
      const damaged = this.world.machines.filter(({ isDamaged }) => isDamaged).map(({ id }) => id)
      if (damaged.includes(brokerId) || excused('damage-on-other-broker', damaged.length > 0, brokerId))
        note('damage')(event)
      else wrong(event)
    }
    return {
      damaged: ofDamage,
      repaired: event => {
        this.coverage.add('recordsRepaired')
        ofDamage(event)
      },
      compacted: note('compacts'),
      notCompacted: note('compacts not'),
      deleted: note('deletes'),
      notDeleted: event => (hasStruck(event.error) ? note('deletes not')(event) : wrong(event)),
      kept: event => {
        if (event.cause !== 'givenUp') wrong(event)
        this.coverage.add('logsKept')
        note('keeps')(event)
      },
      givenUp: wrong,
      resolved: note('resolves'),
      follows: note('copies'),
      leaderLost: note('copies not'),
      cut: event => {
        this.coverage.add('logsTruncated')
        note('cuts')(event)
      },
      copiedAgain: event => {
        this.coverage.add('logsCopiedAnew')
        note('copies anew')(event)
      },
      notCopied: event =>
        excused('follower-waits-for-bucket', WAITS_FOR_BUCKET.test(event.reason), brokerId)
          ? note('copies not')(event)
          : ofDamage(event),
    }
  }

  #brokerEvents(brokerId: number): BrokerEvents {
    const { trace } = this
    const note = (what: string) => (event: object) => trace.note(brokerId, what, () => JSON.stringify(event))
    return {
      controllerFound: note('follows'),
      controllerLost: note('loses'),
      controllerMissing: note('misses'),
      diskHangs: note('has a disk that hangs'),
      registered: note('registers'),
      diskWentBack: () => this.#distrusted(brokerId),
      diskMissing: note('misses its disk'),
      registrationRefused: note('refused'),
      sessionRefused: note('session'),
      keyOther: note('key'),
      keySame: note('key'),
      status: note('status'),
      paired: () => {},
      metadata: ({ by }) => this.coverage.add(COPIED_BY[by]),
      metadataRefused: note('pull'),
      diverged: event => this.#diverged(event),
      copyDamaged: note('copy'),
      copyNotRead: note('copy'),
      copyNotSaved: note('copy'),
    }
  }

  /** Fails the run. Both storage nodes and controllers find such copies. */
  #diverged(event: object): void {
    this.witness.fail(new Violation('B5', `a copy is found to be wrong: ${JSON.stringify(event)}`))
  }

  #distrusted(brokerId: number): void {
    if (this.world.machines.find(({ id }) => id === brokerId)?.process?.foundAll === true)
      this.witness.fail(
        new Violation('B8', `broker ${brokerId} has all its records, and is told to lack some`),
      )
  }

  #controllerEvents(): ControllerEvents {
    const nothing = (): void => {}
    return {
      done: nothing,
      brokerLacksRecords: ({ brokerId }) => this.#distrusted(brokerId),
      manyLost: () => this.coverage.add('controllersSuspectedThemselves'),
      pushFailed: nothing,
      pushRecovered: nothing,
      diverged: event => this.#diverged(event),
      metadataBehind: nothing,
      clockOff: nothing,
      metadataAhead: nothing,
    }
  }
}
