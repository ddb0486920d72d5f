import type { Clock } from '../../../src/shared/io/clock.ts'
import type { Command } from '../../../src/shared/metadata/command.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { ownsBucket } from '../../../src/shared/metadata/tier.ts'
import { isTiered } from '../../../src/shared/metadata/tier-config.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { agrees } from '../../../src/storage-node/broker/tiers/adoption.ts'
import type { ControllerRequests } from '../../../src/storage-node/node/controller-requests.ts'
import { UnreadableRecords } from '../../../src/storage-node/records/unreadable-records.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Layer } from '../brokers/layer.ts'
import { type BrokerPlan, NEWEST } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { excused } from '../excuses.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { TierInvariants } from '../invariants/tiers.ts'
import { violated } from '../invariants/violation.ts'
import { Restores } from '../restores/restores.ts'
import { Recoveries } from './recoveries.ts'
import { tierSiteOf } from './tier-site.ts'
import { LATE_MS_MAX, VirtualBucket } from './virtual-bucket.ts'

const KIB = 1024
const LOOK_MS = 50
const TROUBLE_MS = 2_000
const LATE_COMMITS = 0.2
const SETTLE_MS = 120_000

type Trouble = 'damage' | 'recoveries' | 'switches'

/** A run has one of these sets. */
const HARMLESS: Trouble[][] = [[], ['damage']]
const LOSING: Trouble[][] = [
  ['switches'],
  ['recoveries'],
  ['recoveries', 'damage'],
  ['recoveries', 'switches'],
]

/** Tiers all topics that are not compacted, with tiny segments, chunks and groups, and troubles their bucket. */
export class Tiering implements Layer {
  readonly #hasClients: boolean
  readonly #mayLose: boolean
  #troubles: readonly Trouble[] = []
  #chance!: Chance
  #run!: BrokerRun
  #bucket!: VirtualBucket
  #invariants!: TierInvariants
  #recoveries: Recoveries | null = null
  #restores: Restores | null = null
  #isCalm = false
  readonly #givingUp = new Set<HostedPartition>()
  /** `dmq recover` runs while the controller is stopped, so no switch is checked before a recovery and decided after it. */
  #switchesUnderWay = 0

  /** `mayLose` false: somebody must get all that was written, so there is no trouble that may lose records. */
  constructor({ hasClients, mayLose }: { hasClients: boolean; mayLose: boolean }) {
    this.#mayLose = mayLose
    this.#hasClients = hasClients
  }

  plan(drawn: BrokerPlan, chance: Chance): BrokerPlan {
    this.#chance = chance
    this.#troubles = chance.pick([...HARMLESS, ...(this.#mayLose ? LOSING : [])])
    const limits = {
      segmentBytes: chance.pick([200, KIB, 4 * KIB]),
      chunkBytes: chance.pick([1, 300, KIB]),
      groupSize: chance.pick([2, 3, 64]),
      cacheBytes: chance.pick([KIB, 64 * KIB]),
      pageKeys: chance.pick([3, 1_000]),
      uploadsMax: chance.pick([1, 4]),
      uploadWaitMs: 2_000,
      uploadMs: 1_000,
      requestMs: 500,
      readMs: 2_000,
      lookMs: 500,
      retryMs: 300,
      repairMs: 3_000,
      lowDiskBytes: 100,
      sweepMs: 10_000,
      sweepAgainMs: 2 * LATE_MS_MAX,
    }
    const localBytes = chance.pick([0, 500, 3_000])
    const configFor = (cleanup: object) => ({
      'remote.storage.enable': 'true',
      'local.retention.bytes': `${'retention.bytes' in cleanup ? Math.min(localBytes, 500) : localBytes}`,
    })
    const controller = { ...drawn.controller, foundingLevels: { 'metadata.version': NEWEST } }
    // After a recovery, a partition waits for an operator if any of its replicas has lost its disk.
    const careful = drawn.careful && !this.#has('recoveries')
    return { hastyFromMs: 1_000, ...drawn, careful, controller, tier: { limits, configFor } }
  }

  #has(trouble: Trouble): boolean {
    return this.#troubles.includes(trouble)
  }

  attach(run: BrokerRun): void {
    const { timeline, coverage, trace, world } = run
    this.#run = run
    trace.note(0, 'plan', () => `the bucket's troubles: ${this.#troubles.join(', ') || 'none'}`)
    this.#bucket = new VirtualBucket(timeline, this.#chance.fork(), counter => coverage.add(counter))
    this.#invariants = new TierInvariants(this.#bucket, run.recordInvariants, counter =>
      coverage.add(counter),
    )
    if (this.#has('recoveries')) this.#recoveries = new Recoveries(this.#chance.fork())
    // The rows that those recoveries put back are not in the Raft log, so a snapshot would not have them.
    else
      this.#restores = new Restores(run, this.#chance.fork(), this.#bucket, { hasClients: this.#hasClients })

    world.tiers = {
      ...tierSiteOf(run, this.#bucket),
      deletes: (key, before) => this.#invariants.mayDelete(key, before),
      watch: ({ controller }, clock) => this.#delayCommits(controller, clock),
    }
  }

  /** Some commits time out, and arrive seconds later. */
  #delayCommits(controller: Pick<ControllerRequests, 'commitTier'>, clock: Clock): void {
    const commitTier = controller.commitTier.bind(controller)
    controller.commitTier = async commit => {
      if (this.#isCalm || !this.#chance.happens(LATE_COMMITS)) return commitTier(commit)
      clock.timer(this.#chance.between(0, LATE_MS_MAX), () => commitTier(commit))
    }
  }

  /** Later on, the check of the bucket refuses most topics. */
  async prepare(): Promise<void> {
    await this.#restores?.prepare()
    if (this.#hasClients) return
    const isUnclean = this.#run.brokerPlan.allowsLoss && this.#chance.happens(0.5)
    await this.#run.createTopic('kept', 2, { 'unclean.leader.election.enable': `${isUnclean}` })
    await this.#run.createTopic('expiring', 1, { 'retention.bytes': '2000' })
  }

  detach(): void {
    this.#recoveries?.end()
  }

  versionSeen(image: Image, command: Command): void {
    if (command.type === 'CommitTierCommand') {
      const { topicId, partition: id } = command
      this.#recoveries?.committed(keyOf({ topicId, id }), image.tierOf(topicId, id))
    }
    if (command.type === 'UpdateTopicConfigCommand') this.#recoveries?.configured(image, command.topicName)
    this.#invariants.versionSeen(image, command)
  }

  start(): void {
    this.#restores?.start()
    this.#troubleLater()
    this.#lookLater()
  }

  #troubleLater(): void {
    const [{ timeline, world, operator }, chance, bucket] = [this.#run, this.#chance, this.#bucket]
    timeline.after(chance.exponential(TROUBLE_MS), () => {
      if (this.#isCalm) return
      bucket.faultShare = chance.pick([0, 0, 0.05, 0.3])
      bucket.memory.isDown = chance.happens(0.1)
      if (this.#has('damage'))
        bucket.damage({ mayDelete: !excused('object-not-lost', this.#has('recoveries')) })
      if (this.#has('recoveries') && this.#switchesUnderWay === 0 && chance.happens(0.4))
        this.#recoveries!.recover(world)
      else if (this.#has('recoveries')) void operator.ask('POST', '/tiers/claim')
      if (this.#has('switches') && !this.#recoveries?.isUnderWay(world)) this.#switchOne()
      this.#troubleLater()
    })
  }

  #switchOne(): void {
    const { operator, coverage } = this.#run
    const topics = operator.image?.topicNames.map(name => operator.image!.topic(name)!) ?? []
    const switchable = topics.filter(({ config }) => 'local.retention.bytes' in config)
    if (switchable.length === 0) return
    const { name, config: before } = this.#chance.pick(switchable)
    const config = { 'remote.storage.enable': `${!isTiered(before)}`, 'remote.log.delete.on.disable': 'true' }
    this.#switchesUnderWay += 1
    void operator.ask('PATCH', `/topics/${name}`, { config }).then(answer => {
      this.#switchesUnderWay -= 1
      if (answer?.status === 200 && isTiered(before)) coverage.add('tiersSwitchedOff')
    })
  }

  #lookLater(): void {
    const { timeline, witness, world } = this.#run
    timeline.after(LOOK_MS, () => {
      const replicas = this.#replicas()
      for (const held of replicas)
        this.#invariants.checkReplica(held, world.machine(held.replica.brokerId).process!.node!.serves)
      this.#invariants.checkObjects()
      if (this.#isCalm) for (const held of replicas) this.#answerWait(held)
      const read = replicas.filter(({ start, localStart }) => start < localStart)
      if (read.length > 0) {
        const held = this.#chance.pick(read)
        const offset = this.#chance.between(held.start, held.localStart)
        this.#invariants.read(held, offset).catch(error => witness.fail(error))
      }
      this.#lookLater()
    })
  }

  /**
   * Does what an elected replica asks of its operator when it waits for its last object. Replacements do not end that wait: they do
   * not tell where the bucket ended. The object is given up if the row names it and the log has, or had, all its records. That must
   * lose nothing. Otherwise it is put back.
   */
  #answerWait(held: HostedPartition): void {
    const { operator, coverage, trace, witness } = this.#run
    const reason = held.tier!.whyNotLeading
    if (!reason?.startsWith('it waits for its last object') || this.#givingUp.has(held)) return
    const key = this.#bucket.damagedKeys().find(one => reason.includes(one))
    const row = operator.image?.tierOf(held.topicId, held.id)
    if (key === undefined || row === undefined) return
    excused('last-object-answered', true, key)
    if (row.last?.key !== key || !agrees(held, row)) {
      trace.note(0, 'puts back', () => key)
      coverage.add('lastObjectsPutBack')
      this.#bucket.putBack(key)
      return
    }

    trace.note(0, 'gives up', () => key)
    coverage.add('lastObjectsGivenUp')
    this.#givingUp.add(held)
    held
      .tier!.giveUp()
      .then(lost => {
        if (lost.length > 0) violated('R1', `${keyOf(held)} has lost ${JSON.stringify(lost)} with ${key}`)
      })
      .catch(error => error instanceof UnreadableRecords || witness.fail(error))
      .finally(() => this.#givingUp.delete(held))
  }

  #replicas(): HostedPartition[] {
    return this.#run.world.machines.flatMap(({ process }) =>
      (process?.replicas ?? []).filter(({ tier }) => tier !== null),
    )
  }

  stopFaults(): void {
    this.#isCalm = true
    this.#restores?.stop()
    // Nobody puts back the objects of a deleted topic.
    for (const key of this.#bucket.lost)
      if (this.#invariants.isOfDeletedTopic(key)) this.#bucket.lost.delete(key)
    this.#bucket.mend(key => this.#invariants.isReplaced(key))
  }

  async settle(): Promise<void> {
    const run = this.#run
    const { timeline } = run
    await run.advance(timeline.now + LATE_MS_MAX)
    const end = timeline.now + SETTLE_MS
    for (let what = this.#unsettled(); what !== null; what = this.#unsettled()) {
      if (timeline.now > end) violated('R5', `not within ${SETTLE_MS} ms of peace: ${what}`)
      await run.advance(timeline.now + 500)
    }

    const leaders = this.#replicas().filter(({ isLeader }) => isLeader)
    let left = leaders.length
    for (const held of leaders)
      this.#invariants.readAll(held).then(
        () => left--,
        error => run.witness.fail(error),
      )
    await run.until(() => left === 0, 10 * SETTLE_MS, 'all records are read')
    run.coverage.add('tiersSettled')
    this.#bucket.mend(() => false)
    await this.#restores?.restoreTwice()
  }

  #unsettled(): string | null {
    const { operator } = this.#run
    const { image } = operator
    if (image === null) return 'there is no controller'
    if (!ownsBucket(image.cluster)) {
      void operator.ask('POST', '/tiers/claim')
      return 'the bucket is not claimed'
    }
    // The workers of queues go on writing.
    const lagging = this.#replicas().find(
      held =>
        held.tier!.lag.ms > LATE_MS_MAX && !excused('only-replica-damaged', held.isDamaged, keyOf(held)),
    )
    if (lagging !== undefined)
      return `${keyOf(lagging)} has records to upload: ${lagging.tier!.fault?.reason}`
    return this.#invariants.leftover()
  }
}
