import { countHosts } from '../../../src/shared/base/hosts.ts'
import { scheduleNameOf } from '../../../src/shared/base/schedule-name.ts'
import { ownConfigOf } from '../../../src/shared/metadata/config-owners.ts'
import { scheduleTopicConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { COMPACTED } from '../brokers/operator.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { ClientPlan } from '../clients/plan.ts'
import { ClientsRun } from '../clients/run.ts'
import { OUTPUT } from '../clients/workload.ts'
import { Truth } from '../copies/truth.ts'
import { excused } from '../excuses.ts'
import { type Delivery, QueueInvariants } from '../invariants/queues.ts'
import { type Plan, withSteadyClocks } from '../plan.ts'
import type { RunOptions } from '../run.ts'
import { Controls, LIMITED, LIMITED_CONFIG } from './controls.ts'
import { queuesDrain, storedOf } from './liveness.ts'
import { drawQueuePlan, groupConfigOf, JOBS, LETTERS, SCHEDULE, TRACKED, TRACKED_LETTERS } from './plan.ts'
import { QueueOperator } from './queue-operator.ts'
import { Senders } from './senders.ts'
import { consumeShared } from './share-consumer.ts'
import { TRACKED_CONFIG, Tracked } from './tracked.ts'
import { Trials } from './trials.ts'
import { Worker } from './worker.ts'

const LOOK_EVERY_MS = 50
const TRIAL_MS = 600_000

/** A share group on one topic, with a judge for each partition. */
export type Queue = {
  readonly group: string
  readonly topic: string
  readonly topicId: string
  readonly judges: readonly QueueInvariants[]
}

/** Beside groups and transactions: a queue with a schedule, one on the topic that the transactions write, one with limits, and one with tracked jobs. */
export class QueuesRun extends ClientsRun {
  readonly queuePlan = drawQueuePlan(this.chance.fork())
  readonly truth = new Truth(this)
  readonly senders = new Senders(this)
  readonly queueOperator = new QueueOperator(this, this.chance.fork())
  readonly client = this.clients.newClient()
  readonly queues: Queue[] = []
  #controls: Controls | null = null
  #tracked: Tracked | null = null
  isAtPeace = false

  protected override drawPlan(chance: Chance, options: RunOptions): Plan {
    return withSteadyClocks(super.drawPlan(chance, options))
  }

  protected override drawBrokerPlan(chance: Chance, brokers: number): BrokerPlan {
    const budgets = {
      jobBytes: chance.pick([1, 2 ** 17, 2 ** 24]),
      jobBatchBytes: chance.pick([1, 2 ** 20]),
      recordsPerIndex: chance.pick([5, 50]),
    }
    const skewMs = chance.pick([0, 0, 100, 1_500])
    return { ...super.drawBrokerPlan(chance, brokers), skewMs, hastyFromMs: 5_000, budgets }
  }

  /** The order of plain producers is judged by their values, which dead letters may have too. */
  protected override drawClientPlan(chance: Chance): ClientPlan {
    return { ...super.drawClientPlan(chance), hasPlainProducers: false, readers: 1 }
  }

  /** The dates of the storage nodes lie within so many milliseconds. */
  get skewMs(): number {
    return 2 * this.brokerPlan.skewMs + 3
  }

  sleep(ms: number): Promise<void> {
    return this.client.sleep(ms)
  }

  /** How many letters there are with each value. */
  get letters(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>()
    for (const { record } of this.truth.placesOf(LETTERS).flatMap(place => this.truth.committed(place)))
      counts.set(record.value, (counts.get(record.value) ?? 0) + 1)
    return counts
  }

  delivered(judge: QueueInvariants, delivery: Delivery): void {
    if (judge.delivered(delivery)) this.coverage.add('backoffsKept')
    if (delivery.count > 1) this.coverage.add('jobsDeliveredAgain')
  }

  protected override async work(): Promise<void> {
    const plan = this.queuePlan
    this.trace.note(0, 'plan', () => JSON.stringify(plan))
    // Retention waits only for a group that exists, so nothing is written before there is one.
    await this.createTopic(JOBS, plan.partitions, plan.cleanup)
    await this.createTopic(SCHEDULE, 1, { ...COMPACTED, ...scheduleTopicConfig(JOBS), 'segment.ms': '1000' })
    for (const name of [LIMITED, TRACKED]) {
      await this.createTopic(name, name === TRACKED ? plan.trackedPartitions : 1, {})
      await this.createTopic(scheduleNameOf(name), 1, {
        ...COMPACTED,
        ...scheduleTopicConfig(name),
        'segment.ms': '1000',
      })
    }
    await this.createTopic(TRACKED_LETTERS, 1, { [TAKES_DEAD_LETTERS]: 'true' })
    const configs = {
      [JOBS]: groupConfigOf(plan),
      [OUTPUT]: groupConfigOf(plan),
      [LIMITED]: LIMITED_CONFIG,
      [TRACKED]: TRACKED_CONFIG,
    }
    for (const [group, config] of Object.entries(configs)) {
      const body = { group, config }
      await this.askUntil(
        'PATCH',
        '/configs',
        body,
        ({ cluster }) => !!ownConfigOf(cluster, { kind: 'group', name: group }),
      )
    }
    await super.work()
    this.records.spared = new Set([...this.records.spared, LETTERS, TRACKED_LETTERS])

    for (const name of [JOBS, OUTPUT]) this.#guard(this.#serve(name))
    this.#guard(this.#createLetters())
    this.#controls = new Controls(this, this.chance.fork())
    this.#guard(this.#controls.work())
    this.#tracked = new Tracked(this, this.chance.fork())
    this.#guard(this.#tracked.work())
    this.#lookLater()
  }

  protected override whileHealthy(turn: number | null = null): Promise<void> {
    return this.#runToEnd(new Trials(this, this.chance.fork()).runOne(turn), 'the trial is over')
  }

  async #runToEnd(running: Promise<void>, what: string): Promise<void> {
    let isOver = false
    const ended = (): void => {
      isOver = true
    }
    this.#guard(running.then(ended))
    await this.until(() => isOver, TRIAL_MS, what)
  }

  async #serve(name: string): Promise<void> {
    const { truth, queuePlan: plan, chance } = this
    const rules = { ...plan, skewMs: this.skewMs }
    const judges = truth
      .placesOf(name)
      .map(place => new QueueInvariants(`${name}/${place.partition}`, rules, () => truth.committed(place)))
    const queue = {
      group: name,
      topic: name,
      topicId: truth.keyOf({ topic: name, partition: 0 }).split('/')[0]!,
      judges,
    }
    this.queues.push(queue)
    await this.queueOperator.setStates(name, () => [])
    // A worker of a queue that does not exist yet is told so.
    const images = () =>
      this.world.machines.flatMap(({ process }) => process?.broker?.clusterView.image ?? [])
    while (images().some(image => image.topic(name) === undefined)) await this.sleep(10)

    const isJobs = name === JOBS
    for (let i = 0; i < (isJobs ? plan.workers : 1); i++)
      this.#guard(new Worker(this, queue, chance.fork()).work())
    for (const partition of judges.keys())
      for (let i = 0; i < plan.members; i++) this.#guard(consumeShared(this, queue, partition, chance.fork()))
    if (!isJobs) return
    // `dmq queue create` ends only when each partition has its position. What retention deletes before is not the group's to count.
    const hasBegun = (): boolean => judges.every((_, i) => storedOf(this, queue, i) !== undefined)
    while (plan.losesJobs && !hasBegun()) await this.sleep(10)
    this.#guard(this.senders.send(chance.fork()))
    for (let i = 0; i < 2; i++) this.#guard(this.senders.schedule(chance.fork()))
    this.#guard(this.queueOperator.act(queue))
  }

  async #createLetters(): Promise<void> {
    const config = { [TAKES_DEAD_LETTERS]: 'true', 'min.insync.replicas': '2' }
    // Two brokers may be drained by then.
    const topic = { topicName: LETTERS, numPartitions: 2, replicationFactor: 2, config }
    for (
      await this.sleep(this.queuePlan.lettersAfterMs);
      this.truth.placesOf(LETTERS).length === 0;
      await this.sleep(500)
    ) {
      await this.#undrainUnless(topic.replicationFactor)
      await this.operator.ask('POST', '/topics', topic)
    }
  }

  /** The brokers that are left may share a host. Then a new topic has no place, and an operator takes the drains back. */
  async #undrainUnless(hosts: number): Promise<void> {
    const brokers =
      this.world.machines
        .find(({ process }) => process?.broker)
        ?.process?.broker?.clusterView.image.brokers() ?? []
    const drained = brokers.filter(({ drain }) => drain !== null)
    if (countHosts(brokers.filter(broker => !drained.includes(broker))) >= hosts) return
    for (const { brokerId } of drained) {
      excused('drain-taken-back', true, brokerId)
      await this.operator.ask('DELETE', `/brokers/${brokerId}/drain`)
    }
  }

  #lookLater(): void {
    this.timeline.after(LOOK_EVERY_MS, () => {
      this.senders.look()
      this.#controls!.look(LOOK_EVERY_MS)
      this.#lookLater()
    })
  }

  #guard(running: Promise<unknown>): void {
    running.catch(error => this.witness.fail(error))
  }

  /** Workers go on until the queues are drained. */
  protected override get fallsSilent(): boolean {
    return false
  }

  protected override async peace(): Promise<void> {
    this.isAtPeace = true
    await super.peace()
    await this.#runToEnd(this.#controls!.drain(), 'the queue with limits is drained')
    await this.#runToEnd(this.#tracked!.drain(), 'the tracked jobs have ended')
    await queuesDrain(this)
  }
}
