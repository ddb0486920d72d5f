import type { Chance } from '../../harness/chance.ts'
import { RECOVERIES_OUTLAST_MOVES, supports } from '../../src/shared/metadata/features.ts'
import { countOf } from '../../src/shared/metadata/replication.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { ActingReplica } from '../brokers/watched-replicas.ts'
import { KafkaClient } from '../clients/kafka-client.ts'
import { Violation, violated } from '../invariants/violation.ts'
import { tierSiteOf } from '../tiers/tier-site.ts'
import type { VirtualBucket } from '../tiers/virtual-bucket.ts'
import { RestoredCluster } from './restored-cluster.ts'
import { type BrokersSnapshot, brokersSnapshot, type VoterSnapshot, voterSnapshot } from './snapshot.ts'
import { PLAIN_TWIN, readTwin, TIERED_TWIN, TwinWriter } from './twins.ts'

const ORIGINAL = 'original'
const SKEW_MS = 1_500
const AGAIN_MS = 200
const UPLOAD_MS = 3_000

type Snapshot = {
  voter: VoterSnapshot
  readonly brokers: BrokersSnapshot
  /** The keys that the bucket had. Its versions bring them back. */
  readonly keys: readonly string[]
  /** What the twins must have, and the number of the first value that they cannot have. */
  readonly committed: readonly string[]
  readonly nextNumber: number
}

/** Takes a snapshot amid the faults. When the original has gone on to its end, restores it twice under one name. */
export class Restores {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #bucket: VirtualBucket
  readonly #writer: TwinWriter
  #snapshot: Snapshot | null = null
  #isCalm = false

  constructor(run: BrokerRun, chance: Chance, bucket: VirtualBucket) {
    this.#run = run
    this.#chance = chance
    this.#bucket = bucket
    const client = new KafkaClient({ id: 0, world: run.world, chance: chance.fork(), trace: run.trace })
    this.#writer = new TwinWriter(client, chance.fork(), ORIGINAL)
  }

  async prepare(): Promise<void> {
    await this.#run.createTopic(TIERED_TWIN, 1)
    await this.#run.createTopic(PLAIN_TWIN, 1, { 'cleanup.policy': 'delete' })
  }

  start(): void {
    const { timeline, plan, witness } = this.#run
    this.#writer.writeUntil(() => this.#isCalm).catch(error => witness.fail(error))
    timeline.after(this.#chance.between(0, plan.chaosMs * 0.7), () => this.#takeSnapshot())
  }

  stop(): void {
    this.#isCalm = true
  }

  /** The brokers are copied at one instant. The metadata may be copied earlier or later. */
  #takeSnapshot(): void {
    const { timeline, world, trace } = this.#run
    const earlier = voterSnapshot(world)
    timeline.after(this.#chance.between(AGAIN_MS, SKEW_MS), () => {
      const voter = voterSnapshot(world)
      if (voter === null) return this.#takeSnapshot()
      const { committed, nextNumber } = this.#writer
      const keys = [...this.#bucket.memory.objects.keys()]
      const snapshot = { voter, brokers: brokersSnapshot(world), keys, committed: [...committed], nextNumber }
      this.#snapshot = snapshot
      trace.note(0, 'snapshot', () => `has values before ${nextNumber}`)
      timeline.after(this.#chance.between(0, SKEW_MS), () => {
        const other = this.#chance.pick([null, earlier, voterSnapshot(world)])
        if (other?.placement === voter.placement) snapshot.voter = other
      })
    })
  }

  async restoreTwice(): Promise<void> {
    const snapshot = this.#snapshot ?? violated('R6', 'there was no controller to take a snapshot of')
    const objects = new Map(this.#bucket.memory.objects)
    let startsAt = this.#run.timeline.now
    for (const name of ['drill', 'restore']) {
      for (const key of snapshot.keys) objects.set(key, this.#bucket.written.get(key)!)
      startsAt = await this.#restore(name, snapshot, objects, startsAt)
      this.#run.coverage.add('snapshotsRestored')
    }
  }

  /** Leaves in `objects` what the bucket has afterwards. Returns the time at its end. */
  async #restore(
    name: string,
    snapshot: Snapshot,
    objects: Map<string, Buffer>,
    startsAt: number,
  ): Promise<number> {
    const run = this.#run
    const chance = this.#chance.fork()
    run.trace.note(0, 'restores', () => name)
    const cluster = new RestoredCluster(run, chance.fork(), startsAt, this.#firstLeaders(snapshot))
    const bucket = this.#bucket.another(cluster.timeline, objects)
    cluster.world.tiers = tierSiteOf(run, bucket)
    bucket.faultShare = chance.pick([0, 0.1])
    await cluster.start(snapshot.voter, snapshot.brokers)
    if (name === 'restore') await moveBeforeAllAreUp(cluster, chance.fork())

    const writer = new TwinWriter(cluster.newClient(), chance.fork(), name)
    const write = (count: number): Promise<void> => {
      const end = writer.committed.length + count
      return cluster.finish(
        writer.writeUntil(() => writer.committed.length >= end),
        'the twins take records',
      )
    }
    await write(chance.pick([1, 20]))
    if (chance.happens(0.5)) await cluster.post('/tiers/claim')
    bucket.faultShare = 0
    await cluster.until(() => areTwinsInSync(cluster), 'the replicas of the twins are in sync')
    cluster.restart(chance.pick(cluster.world.machines), { losesDisk: chance.happens(0.5) })
    await write(5)
    await cluster.pass(UPLOAD_MS)
    await cluster.until(() => areTwinsInSync(cluster), 'the restarted broker is in sync')

    const read = (topic: string): Promise<string[]> =>
      cluster.finish(readTwin(cluster.newClient(), topic, writer.committed.at(-1)!), `${topic} is read`)
    checkTwins(await read(TIERED_TWIN), await read(PLAIN_TWIN), snapshot, {
      name,
      committed: writer.committed,
    })
    const twinId = cluster.image!.topic(TIERED_TWIN)!.id
    for (const key of this.#bucket.memory.objects.keys())
      if (key.includes(twinId) && !objects.has(key))
        violated('R6', `a clone has deleted ${key}, which its original lists`)
    return cluster.timeline.now
  }

  /** No partition begins with more than the disks of the snapshot had: not those of transactions and queues either. */
  #firstLeaders({ brokers }: Snapshot): (replica: ActingReplica) => void {
    const led = new Set<string>()
    return ({ key, log }) => {
      const end = brokers.ends.get(key) ?? 0
      if (!led.has(key) && log.records.length > end)
        this.#run.witness.fail(
          new Violation(
            'R6',
            `a clone has ${log.records.length} records of ${key}, and its snapshot had ${end}`,
          ),
        )
      led.add(key)
    }
  }
}

/** Begins to move a partition that still waits for the log end of a late broker. */
async function moveBeforeAllAreUp(cluster: RestoredCluster, chance: Chance): Promise<void> {
  const { world } = cluster
  await cluster.until(() => cluster.image?.topic(PLAIN_TWIN) !== undefined, 'the metadata is loaded')
  const image = cluster.image!
  const { replicas } = image.partitionsOf(image.topic(PLAIN_TWIN)!)[0]!
  const spare = world.machines.find(({ id }) => !replicas.includes(id))
  // Below that level such a move ends the wait, and its logs must replay alike.
  if (spare === undefined || !supports(image.cluster, RECOVERIES_OUTLAST_MOVES)) return

  const late = chance.pick(world.machines.filter(({ id }) => replicas.includes(id)))
  world.kill(late)
  await cluster.until(
    () => spare.process?.node?.brokerEpoch === cluster.image?.broker(spare.id)?.brokerEpoch,
    'the new replica has registered',
  )
  const target = [spare.id, ...chance.shuffled(replicas).slice(1)]
  await cluster.post('/reassignments', [{ topic: PLAIN_TWIN, partition: 0, replicas: target }])
  world.start(late)
}

function areTwinsInSync({ image, world }: RestoredCluster): boolean {
  const partitions = [TIERED_TWIN, PLAIN_TWIN].flatMap(name => image?.partitionsOf(image.topic(name)!) ?? [])
  const isRegistered = world.machines.every(
    ({ id, process }) => process?.node?.brokerEpoch === image?.broker(id)?.brokerEpoch,
  )
  return (
    image !== null &&
    isRegistered &&
    partitions.every(({ isr, replicas }) => countOf(isr) === replicas.length)
  )
}

function checkTwins(
  tiered: readonly string[],
  plain: readonly string[],
  snapshot: Snapshot,
  own: { readonly name: string; readonly committed: readonly string[] },
): void {
  const at = (tiered.length > plain.length ? tiered : plain).findIndex((_, i) => tiered[i] !== plain[i])
  if (at >= 0)
    violated(
      'R6',
      `record ${at} of a restored tiered topic is ${tiered[at]}, and that of its twin ${plain[at]}`,
    )
  const lost = [...snapshot.committed, ...own.committed].find(value => !tiered.includes(value))
  if (lost !== undefined) violated('R6', `the restored twins lack ${lost}`)
  for (const value of tiered) {
    const [writer, number] = value.split(' ')
    const mayBeThere = writer === own.name || (writer === ORIGINAL && Number(number) < snapshot.nextNumber)
    if (!mayBeThere) violated('R6', `the restored twins have ${value}, which is from after the snapshot`)
  }
}
