import { hostIdOf } from '../../../src/shared/base/hosts.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { awaitsReplicas } from '../../../src/shared/metadata/recovery.ts'
import { countOf } from '../../../src/shared/metadata/replication.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import type { PartitionLog } from '../../../src/storage-node/records/partition-log.ts'
import { excused } from '../excuses.ts'
import { keyOf, show } from '../invariants/brokers-names.ts'
import { violated } from '../invariants/violation.ts'
import { RECORDS_FOLDER } from './broker-machine.ts'
import { journalParts } from './disk-faults.ts'
import type { BrokerRun } from './run.ts'

/** Long enough for streams that are stuck, calls that wait, and moves that go through a few at a time. */
const PEACE_MS = 60_000
/** Time for a second try, if another replica could not give the records at first. */
const HEAL_MS = 130_000
const LOOK_EVERY_MS = 100
/** Parts that a journal needs: the one that is written, and the one before it. */
const JOURNAL_PARTS_MAX = 2
const WRITE_MS = 10_000
const WRITE_AGAIN_MS = 500
/** Longer than every time by which nodes and members of groups are judged. */
const SILENCE_MS = 50_000
/** A heartbeat that was lost with the last fault may cost its broker the session within this time. */
const LOST_HEARTBEAT_MS = 4_000
/** Share of the runs that have such a silence. It takes about as long to simulate as the rest of a run. */
const SILENCES = 0.2

/**
 * Checks that everything recovers within a bounded time after the last fault: there is a controller, all storage nodes are
 * ONLINE or DRAINING with the newest metadata, every partition has a leader, ISRs are full, no move waits for nothing, and
 * each partition takes records.
 */
export class BrokerLiveness {
  readonly #run: BrokerRun
  /** Set while unclean elections are being asked for: only people can decide on them. */
  #gaveUp = false
  #resumes = false

  constructor(run: BrokerRun) {
    this.#run = run
  }

  async play(): Promise<void> {
    await this.comeRight()
    await this.disksHeal()
    await this.writesEverywhere()
    if (await this.silence()) await this.writesEverywhere()
    await this.nothingPilesUp()
    this.#run.coverage.add('peaceReached')
  }

  /**
   * In some runs, lets a long time pass in which nothing is written, and resolves with true. Nobody may be taken for dead
   * meanwhile.
   */
  async silence(): Promise<boolean> {
    const { timeline, chance, coverage } = this.#run
    if (!chance.happens(SILENCES) || this.#run.layers.some(({ keepsWorking }) => keepsWorking)) return false
    coverage.add('longSilences')
    await this.#run.advance(timeline.now + LOST_HEARTBEAT_MS)
    await this.#untilWell()
    for (const end = timeline.now + SILENCE_MS; timeline.now < end;) {
      await this.#run.advance(timeline.now + LOOK_EVERY_MS)
      const what = this.#outOfSync()
      if (what !== null) violated('B14', `in a silence without faults: ${what}`)
    }
    return true
  }

  /** Names a broker that is fenced, or a partition that lacks a member of its ISR. Null: there is none. */
  #outOfSync(): string | null {
    const { image } = this.#run.operator
    if (image === null) return null
    const fenced = image.brokers().find(({ brokerId }) => !image.isActive(brokerId))
    if (fenced !== undefined) return `broker ${fenced.brokerId} is ${fenced.status}: ${fenced.statusReason}`
    const short = image.topicNames
      .flatMap(name => image.partitionsOf(image.topic(name)!))
      .find(({ isr, replicas, reassignment }) => reassignment === null && countOf(isr) < replicas.length)
    return short === undefined ? null : `${show(image, short)}: the ISR is not full`
  }

  /** Waits until every request that is open now has its answer, and the journals have let go of their old parts. */
  async nothingPilesUp(): Promise<void> {
    for (const machine of this.#run.world.machines) {
      const { id, process } = machine
      const open = [...process!.unanswered]
      await this.#soon('P17', `broker ${id} has answered all requests`, () =>
        open.every(request => !process!.unanswered.has(request)),
      )
      await this.#soon(
        'P18',
        `the journal of broker ${id} is short`,
        () => journalParts(machine.disk, RECORDS_FOLDER).length <= JOURNAL_PARTS_MAX,
      )
      await this.#soon('P18', `broker ${id} counts the memory that its logs take`, () => {
        const { logs, unflushedBytes } = process!.records!
        return unflushedBytes === [...logs].reduce((sum, log) => sum + log.flusher.unflushedBytes, 0)
      })
    }
  }

  async #soon(invariant: string, what: string, isSo: () => boolean): Promise<void> {
    const { timeline } = this.#run
    for (const end = timeline.now + PEACE_MS; !isSo(); await this.#run.advance(timeline.now + LOOK_EVERY_MS))
      if (timeline.now > end) violated(invariant, `not within ${PEACE_MS} ms of peace: ${what}`)
  }

  /** Damages a disk, and reads all records on every one. Those that are damaged must be copied from other replicas. */
  async disksHeal(): Promise<void> {
    const { timeline, world, brokerNemesis } = this.#run
    brokerNemesis.disks.damageAtRest()
    const end = timeline.now + HEAL_MS
    const logs = world.machines.flatMap(({ process }) =>
      (process?.replicas ?? []).filter(({ hasLog }) => hasLog).map(({ log }) => log),
    )
    let unread = logs.length

    for (const log of logs)
      void log.damage
        .scrub(async () => {})
        .then(() => {
          unread -= 1
        })

    while (unread > 0 || logs.some(log => canBeRepaired(log, logs))) {
      if (timeline.now > end) violated('B7', `not within ${HEAL_MS} ms of peace: damaged records are copied`)
      await this.#run.advance(timeline.now + LOOK_EVERY_MS)
    }
  }

  /** Ends all faults, and waits until all is well again, apart from what clients do. */
  async comeRight(): Promise<void> {
    const { workload, records, operator, brokerNemesis, nemesis, trace } = this.#run
    workload.stopped = true
    records.stopped = true
    operator.stop()
    nemesis.stop([])
    brokerNemesis.stop()
    trace.note(0, 'peace', () => 'everything is mended')
    await this.#untilWell()
    for (const layer of this.#run.layers) await layer.calm?.()
  }

  async #untilWell(): Promise<void> {
    const { timeline } = this.#run
    let end = timeline.now + PEACE_MS
    let mostLag = 0
    let missing: string | null = ''
    while (missing !== null) {
      await this.#run.advance(timeline.now + LOOK_EVERY_MS)
      missing = this.#missing()
      const lag = this.#replicaLag()
      mostLag = Math.max(mostLag, lag)
      if (missing === null || timeline.now <= end) continue
      // Queues go on writing in peace, and with the smallest fetches a new replica is hardly faster. It gets another period
      // for each that has halved its lag.
      if (!excused('follower-halves-lag', lag > 0 && lag <= mostLag / 2))
        violated('B7', `not within ${PEACE_MS} ms of peace: ${missing}`)
      mostLag = lag
      end += PEACE_MS
    }
  }

  /** Counts the offsets that followers lack. */
  #replicaLag(): number {
    const all = this.#run.world.machines.flatMap(({ process }) => process?.replicas ?? [])
    const leaders = new Map(all.filter(({ isLeader }) => isLeader).map(one => [keyOf(one), one.end]))
    return all.reduce((sum, one) => sum + Math.max(0, (leaders.get(keyOf(one)) ?? 0) - one.end), 0)
  }

  /** Returns the first thing that is not as it should be, or null if all is well. */
  #missing(): string | null {
    const desk = this.#run.world.controller
    if (desk === null) return 'there is no controller'
    const { image } = desk.process.node!.metadata
    return (
      this.#pauseMissing(image) ??
      this.#brokersMissing(image) ??
      this.#partitionsMissing(image) ??
      this.#drainsMissing(image)
    )
  }

  #brokersMissing(image: Image): string | null {
    for (const { id, process } of this.#run.world.machines) {
      const broker = image.broker(id)
      if (broker === undefined) return `broker ${id} is not registered`
      if (!image.isActive(id)) return `broker ${id} is ${broker.status}: ${broker.statusReason}`
      if (process === null) return `broker ${id} has no process`
      if (process.isStopping) return `broker ${id} is still stopping`
      // Its registration may still tell of a lost disk, which takes partitions their leader.
      if (process.node?.brokerEpoch !== broker.brokerEpoch)
        return `broker ${id} is registered by an earlier process`
      const { copy } = process
      if (copy.image.version !== image.version)
        return `broker ${id} has version ${copy.image.version}, the newest is ${image.version}`
      if (copy.image.stateHash !== image.stateHash) return `broker ${id} has another image`
    }
    return null
  }

  #partitionsMissing(image: Image): string | null {
    for (const name of image.topicNames)
      for (const partition of image.partitionsOf(image.topic(name)!)) {
        const { leader, isr, replicas, reassignment } = partition
        if (leader === null) return this.#leaderMissing(image, partition)
        if (reassignment !== null) return `${show(image, partition)}: it moves`
        if (countOf(isr) < replicas.length) return `${show(image, partition)}: the ISR is not full`
      }
    return null
  }

  /** Lets moves go on again if an operator has paused them, or made them so slow that they would take longer than the peace. */
  #pauseMissing({ cluster }: Image): string | null {
    const isSlow = (cluster.moveBytesPerSecond ?? null) !== null
    if (cluster.movesMax !== 0 && !isSlow) return null
    if (!this.#resumes) {
      this.#resumes = true
      const limits = isSlow ? { movesMax: null, moveBytesPerSecond: null } : { movesMax: null }
      void this.#run.operator.ask('PATCH', '/reassignments/throttle', limits).then(() => {
        this.#resumes = false
      })
    }
    return 'moves are held up'
  }

  /** Asks for an unclean election, but only where it is needed. If every replica that held the records was removed by force, or lost its disk, an operator has to give them up. */
  #leaderMissing(image: Image, partition: Partition): string {
    const { plan, cluster } = this.#run.world
    const { allowsLoss, careful } = plan
    // Brokers do not tell of their logs to a controller whose clock is over five minutes off, and `dmq explain` says to set it.
    if (awaitsReplicas(image, partition)) for (const { clock } of cluster.machines) clock.correct()
    const { trust } = this.#run.invariants
    const key = keyOf(partition)
    const mayLose = (allowsLoss || !careful) && trust.mayNeedOperator(key)
    if ((mayLose || trust.hasEndedWait(key)) && !this.#gaveUp) {
      excused(mayLose ? 'election-after-lost-disks' : 'election-below-level-19', true, key)
      if (!mayLose) trust.demandAllRecords(key)
      this.#gaveUp = true
      const partitions = [{ topic: image.topicById(partition.topicId)!.name, partition: partition.id }]
      void this.#run.operator.ask('POST', '/elections', { type: 'UNCLEAN', partitions }).then(() => {
        this.#gaveUp = false
      })
    }
    return `${show(image, partition)}: nobody leads`
  }

  /** A drained broker leads only what no other broker can lead. A decommissioned broker holds only replicas that no other broker can take. */
  #drainsMissing(image: Image): string | null {
    const hostOf = (brokerId: number): number => hostIdOf(image.broker(brokerId) ?? { brokerId })
    for (const { brokerId, drain, status } of image.brokers()) {
      if (drain === null) continue
      if (status !== 'DRAINING') return `broker ${brokerId} is drained and ${status}`
      for (const partition of image.rowsWithReplicaOn(brokerId).map(row => image.partition(row))) {
        const others = partition.replicas.filter(id => !image.isDraining(id))
        if (partition.leader === brokerId && others.length > 0)
          return `${show(image, partition)}: led by a broker that is drained`
        const closed = partition.replicas.map(hostOf).filter(host => host !== hostOf(brokerId))
        const hasTaker = image
          .brokers()
          .some(
            other =>
              other.drain === null &&
              !partition.replicas.includes(other.brokerId) &&
              !closed.includes(hostIdOf(other)),
          )
        if (drain.mode === 'DECOMMISSION' && hasTaker)
          return `${show(image, partition)}: not moved off ${brokerId}`
      }
    }
    return null
  }

  /** Waits until the leader of each partition has taken a record. Leadership may still go back to the preferred replica meanwhile. */
  async writesEverywhere(): Promise<void> {
    const { records, timeline, operator } = this.#run
    const acknowledged = new Set<string>()
    const end = timeline.now + WRITE_MS
    for (;;) {
      const image = operator.image
      const partitions =
        image?.topicNames.flatMap(name =>
          records.spared.has(name) ? [] : image.partitionsOf(image.topic(name)!),
        ) ?? []
      const lacking = partitions.filter(partition => !acknowledged.has(keyOf(partition)))
      if (image !== null && lacking.length === 0) return
      if (timeline.now > end) violated('B7', `in peace, ${lacking.map(keyOf)} take no records`)
      for (const partition of lacking)
        if (partition.leader !== null)
          void records
            .produce({
              topic: image!.topicById(partition.topicId)!.name,
              partition,
              leader: partition.leader,
            })
            .then(done => {
              if (done) acknowledged.add(keyOf(partition))
            })
      await this.#run.advance(timeline.now + WRITE_AGAIN_MS)
    }
  }
}

function canBeRepaired(log: PartitionLog, all: readonly PartitionLog[]): boolean {
  if (!log.damage.isDamaged) return false
  const others = all.filter(
    other => other !== log && other.topicId === log.topicId && other.partition === log.partition,
  )
  return !excused(
    'only-replica-damaged',
    others.length === 0,
    keyOf({ topicId: log.topicId, id: log.partition }),
  )
}
