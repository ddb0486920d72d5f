import type { Image } from '../../../src/shared/metadata/image.ts'
import { isTiered } from '../../../src/shared/metadata/tier-config.ts'
import { TIERED } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { KafkaClient } from '../clients/kafka-client.ts'
import { excused } from '../excuses.ts'
import { RestoreInvariants } from '../invariants/restores.ts'
import { violated } from '../invariants/violation.ts'
import { tierSiteOf } from '../tiers/tier-site.ts'
import type { VirtualBucket } from '../tiers/virtual-bucket.ts'
import { giveUpMissing, startBrokers } from './first-start.ts'
import { RestoredCluster } from './restored-cluster.ts'
import { checkTwins } from './restored-twins.ts'
import { type Snapshots, takeSnapshots } from './snapshot.ts'
import { ORIGINAL, PLAIN_TWIN, TIERED_TWIN, TWINS, TwinWriter } from './twins.ts'

const SPREADS_MS = [0, 1_500, 6_000, 6_000]
const UPLOAD_MS = 3_000
const MOVE_MS = 1_500
const BUCKET_FAULTS_MS = 30_000
const READ_ATTEMPTS = 100
/** They have so few replicas that a move can replace all of them. */
const NOMADS = { 'tiered-nomad': {}, 'plain-nomad': { 'cleanup.policy': 'delete' } }

/** Takes snapshots amid the faults, each volume at its own moment. When the original has gone on to its end, restores them twice under one name. */
export class Restores {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #bucket: VirtualBucket
  readonly #writer: TwinWriter | null
  readonly #spreadMs: number
  #snapshots: Snapshots | null = null
  #isCalm = false

  constructor(
    run: BrokerRun,
    chance: Chance,
    bucket: VirtualBucket,
    { hasClients }: { hasClients: boolean },
  ) {
    this.#run = run
    this.#chance = chance
    this.#bucket = bucket
    this.#spreadMs = chance.pick(SPREADS_MS)
    const client = new KafkaClient({ id: 0, world: run.world, chance: chance.fork(), trace: run.trace })
    this.#writer = hasClients ? new TwinWriter(client, chance.fork(), ORIGINAL) : null
  }

  async prepare(): Promise<void> {
    const run = this.#run
    if (this.#writer !== null) {
      await run.createTopic(TIERED_TWIN, 1)
      await run.createTopic(PLAIN_TWIN, 1, { 'cleanup.policy': 'delete' })
    }
    for (const [name, config] of Object.entries(NOMADS))
      await run.createTopic(name, 1, config, run.brokerPlan.careful ? 2 : 1)
  }

  start(): void {
    const { timeline, plan, witness, records } = this.#run
    // The producers write to them, and the operator may delete them.
    records.spared = records.spared.difference(new Set(Object.keys(NOMADS)))
    const failed = (error: Error): void => witness.fail(error)
    this.#writer?.writeUntil(() => this.#isCalm).catch(failed)
    timeline.after(this.#chance.between(0, plan.chaosMs * 0.6), () => {
      const parts = {
        run: this.#run,
        chance: this.#chance.fork(),
        bucket: this.#bucket,
        writer: this.#writer,
        topics: this.#writer === null ? [] : TWINS,
      }
      takeSnapshots(parts, this.#spreadMs).then(snapshots => (this.#snapshots = snapshots), failed)
      this.#moveNomads()
    })
  }

  stop(): void {
    this.#isCalm = true
  }

  /** Moves them to other brokers again and again, until the last snapshot is taken. */
  #moveNomads(): void {
    const { operator, timeline } = this.#run
    if (this.#snapshots !== null || this.#isCalm) return
    for (const topic of Object.keys(NOMADS)) {
      const { image } = operator
      const row = image?.topic(topic)?.rows[0]
      if (row === undefined || image!.partition(row).reassignment !== null || this.#chance.happens(0.3))
        continue
      const { replicas } = image!.partition(row)
      const others = image!.brokers().flatMap(({ brokerId }) => (replicas.includes(brokerId) ? [] : brokerId))
      const target = [...this.#chance.shuffled(others), ...replicas].slice(0, replicas.length)
      void operator.ask('POST', '/reassignments', [{ topic, partition: 0, replicas: target }])
    }
    timeline.after(this.#chance.exponential(MOVE_MS), () => this.#moveNomads())
  }

  async restoreTwice(): Promise<void> {
    const run = this.#run
    await run.until(() => this.#snapshots !== null, 60_000, 'all snapshots are taken')
    const snapshots = this.#snapshots!
    const objects = new Map(this.#bucket.memory.objects)
    let startsAt = run.timeline.now
    for (const name of ['drill', 'restore']) {
      for (const key of snapshots.keys) objects.set(key, this.#bucket.written.get(key)!)
      startsAt = await this.#restore(name, snapshots, objects, startsAt)
      run.coverage.add('snapshotsRestored')
    }
  }

  /** Leaves in `objects` what the bucket has afterwards. Returns the time at its end. */
  async #restore(
    name: string,
    snapshots: Snapshots,
    objects: Map<string, Buffer>,
    startsAt: number,
  ): Promise<number> {
    const run = this.#run
    const chance = this.#chance.fork()
    run.trace.note(0, 'restores', () => name)
    const cluster = new RestoredCluster(run, chance.fork(), startsAt, held => invariants.leads(held))
    const bucket = this.#bucket.another(cluster.timeline, objects)
    cluster.world.tiers = tierSiteOf(run, bucket)
    bucket.faultShare = chance.pick([0, 0.1])
    const cloned = await cluster.clone(snapshots)
    const invariants = new RestoreInvariants(snapshots, cloned, objects)
    await startBrokers(cluster, chance.fork(), run)
    cluster.timeline.after(BUCKET_FAULTS_MS, () => {
      if (excused('bucket-calms-in-restore', bucket.faultShare > 0)) bucket.faultShare = 0
    })
    await giveUpMissing(cluster, invariants, run)
    if (hasTakenLogBack(cloned, cluster.image!)) run.coverage.add('keptLogsTakenBack')

    const isClaimed = name === 'restore' || chance.happens(0.3)
    if (isClaimed) await cluster.ask('POST', '/tiers/claim')
    await cluster.pass(chance.between(0, UPLOAD_MS))
    bucket.faultShare = 0
    await readPromised(cluster, invariants)
    const kept = run.layers.flatMap(layer => layer.restoredTopics ?? [])
    if (this.#writer !== null)
      await checkTwins({
        cluster,
        chance,
        name,
        snapshots,
        invariants,
        kept,
        isOneInstant: this.#spreadMs === 0,
      })
    await cluster.pass(UPLOAD_MS)
    invariants.checkDeleted(objects, cluster.image!, isClaimed)
    if (name === 'restore') for (const layer of run.layers) await layer.restored?.(cluster)
    return cluster.timeline.now
  }
}

function hasTakenLogBack(cloned: Image, now: Image): boolean {
  return Object.keys(NOMADS).some(name => {
    const [before, after] = [cloned, now].map(
      image => image.topic(name) && image.partitionsOf(image.topic(name)!)[0],
    )
    return before?.reassignment === null && after?.leader != null && !before.replicas.includes(after.leader)
  })
}

/** Damage on the disk of an only replica stays, as in the original. */
async function readPromised(cluster: RestoredCluster, invariants: RestoreInvariants): Promise<void> {
  const image = cluster.image!
  for (const name of image.topicNames)
    for (const row of image.topic(name)!.rows)
      for (let attempt = 1; ; attempt++) {
        const { topicId, id, leader } = cluster.image!.partition(row)
        const replicas = leader === null ? [] : (cluster.world.machine(leader).process?.replicas ?? [])
        const held = replicas.find(one => one.topicId === topicId && one.id === id && one.isLeader)
        if (
          held &&
          ((await cluster.finish(invariants.read(held), `${name}-${id} is read`)) ||
            excused('only-replica-damaged', held.isDamaged, `restored ${name}-${id}`))
        )
          break
        // This is what `dmq explain` says to do.
        if (
          held?.tier?.remote.hasUnlisted &&
          excused('restore-before-tiering', !isTiered(cluster.image!.topic(name)!.config), name)
        )
          await cluster.ask('PATCH', `/topics/${name}`, { config: { [TIERED]: 'true' } })
        if (attempt === READ_ATTEMPTS)
          violated('R6', `the restored ${name}-${id} cannot be read from its start`)
        await cluster.pass(500)
      }
}
