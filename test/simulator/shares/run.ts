import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { countHosts } from '../../../src/shared/base/hosts.ts'
import { queueLogConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { COMPACTED } from '../brokers/operator.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { BrokerRunOptions } from '../brokers/run.ts'
import type { KafkaClient } from '../clients/kafka-client.ts'
import type { ClientPlan } from '../clients/plan.ts'
import { ClientsRun } from '../clients/run.ts'
import { OUTPUT } from '../clients/workload.ts'
import { Truth } from '../copies/truth.ts'
import { excused } from '../excuses.ts'
import { DeliveryInvariants } from '../invariants/deliveries.ts'
import { LimitInvariants } from '../invariants/limits.ts'
import { type Plan, withSteadyClocks } from '../plan.ts'
import { Senders, write } from '../queues/senders.ts'
import { skewMsOf, withKnownSkew } from '../queues/skew.ts'
import type { RunOptions } from '../run.ts'
import { ShareConsumer } from './consumer.ts'
import { groupsDrain, storedOf } from './liveness.ts'
import { configure, ShareOperator, setStates } from './operator.ts'
import {
  drawSharePlan,
  type GroupRules,
  groupConfigOf,
  LETTERS,
  SHARED,
  THROTTLED,
  throttledOf,
} from './plan.ts'
import { ShareTrials } from './trials.ts'

const STEP_MS = 600_000
/** Faults leave few moments in which a record gets anywhere. So after them all go on for this long. */
const BUSY_MS = 4_000

/** A share group on the topic of its name, with a judge for each partition. */
export type Group = {
  readonly name: string
  readonly topicId: string
  readonly rules: GroupRules
  readonly losesRecords: boolean
  readonly judges: readonly DeliveryInvariants[]
  readonly limits?: LimitInvariants
}

/** Beside groups and transactions: a share group on a topic with delayed records, one on the topic that the transactions write, and one with limits. */
export class SharesRun extends ClientsRun {
  readonly sharePlan = drawSharePlan(this.chance.fork())
  readonly truth = new Truth(this)
  readonly shareOperator = new ShareOperator(this, this.chance.fork())
  readonly senders: Senders
  readonly groups: Group[] = []
  readonly #sending: Promise<void>[] = []
  phase: 'faults' | 'mending' | 'busy' | 'draining' = 'faults'

  constructor(options: BrokerRunOptions) {
    super(options)
    // Compaction takes no record without a key.
    const keylessShare = this.sharePlan.losesRecords ? 0 : 0.2
    this.senders = new Senders(this, this.chance.fork(), { ...this.sharePlan, topic: SHARED, keylessShare })
  }

  /** False: nothing is sent, and consumers accept all that they get. */
  get isBusy(): boolean {
    return this.phase === 'faults' || this.phase === 'busy'
  }

  protected override drawPlan(chance: Chance, options: RunOptions): Plan {
    return withSteadyClocks(super.drawPlan(chance, options))
  }

  protected override drawBrokerPlan(chance: Chance, brokers: number): BrokerPlan {
    return withKnownSkew(super.drawBrokerPlan(chance, brokers), chance)
  }

  /** The order of plain producers is judged by their values, which dead letters may have too. */
  protected override drawClientPlan(chance: Chance): ClientPlan {
    return { ...super.drawClientPlan(chance), hasPlainProducers: false, readers: 1 }
  }

  protected override async work(): Promise<void> {
    const plan = this.sharePlan
    this.trace.note(0, 'plan', () => JSON.stringify(plan))
    // Retention waits only for a group that exists, so nothing is written before there is one.
    await this.createTopic(SHARED, plan.partitions, plan.cleanup)
    await this.createTopic(queueLogNameOf(SHARED), 1, { ...COMPACTED, ...queueLogConfig(SHARED) })
    await this.createTopic(THROTTLED, 1)
    const configs = {
      [SHARED]: groupConfigOf(plan.rules),
      [OUTPUT]: groupConfigOf(plan.rules),
      [THROTTLED]: throttledOf(plan).config,
    }
    for (const [group, config] of Object.entries(configs))
      await this.runToEnd(configure(this, group, config), STEP_MS, `${group} has its configs`)
    await super.work()
    this.records.spared = new Set([...this.records.spared, LETTERS])

    this.#consume(OUTPUT, plan.rules, 1)
    this.#throttle()
    this.#sending.push(this.#guard(this.#share()))
    void this.#guard(this.#createLetters())
  }

  protected override whileHealthy(turn: number | null = null): Promise<void> {
    return this.runToEnd(new ShareTrials(this, this.chance.fork()).runOne(turn), STEP_MS, 'the trial is over')
  }

  #consume(name: string, rules: GroupRules, members: number, own: Partial<Group> = {}): Group {
    const { truth, chance } = this
    const withSkew = { ...rules, skewMs: skewMsOf(this) }
    const judges = truth
      .placesOf(name)
      .map(
        place => new DeliveryInvariants(`${name}/${place.partition}`, withSkew, () => truth.committed(place)),
      )
    const group = { name, topicId: truth.idOf(name), rules, losesRecords: false, judges, ...own }
    this.groups.push(group)
    const consumers = judges.flatMap((_, partition) =>
      Array.from({ length: members }, () => new ShareConsumer(this, group, partition, chance.fork())),
    )
    void this.#guard(
      setStates(this, chance.fork(), name).then(() => Promise.all(consumers.map(one => one.consume()))),
    )
    return group
  }

  async #share(): Promise<void> {
    const { rules, members, losesRecords, thinkMs } = this.sharePlan
    const group = this.#consume(SHARED, rules, members, { losesRecords })
    // What retention deletes before a partition has its position is not the group's to count.
    while (group.judges.some((_, i) => storedOf(this, group, i) === undefined)) await this.sleep(10)
    void this.#guard(this.shareOperator.act(group))
    await Promise.all([
      this.#send(2 * thinkMs, client => this.senders.send(client)),
      this.#send(thinkMs, client => this.senders.delay(client)),
      this.#send(thinkMs, client => this.senders.delay(client)),
    ])
  }

  #throttle(): void {
    const chance = this.chance.fork()
    const { rules, limits } = throttledOf(this.sharePlan)
    this.#consume(THROTTLED, rules, 3, { limits: new LimitInvariants({ ...limits, skewMs: skewMsOf(this) }) })
    let values = 0
    const draw = () => ({
      key: Buffer.from(`k${chance.between(1, 2)}`),
      value: Buffer.from(`${THROTTLED} ${++values}`),
    })
    const send = (client: KafkaClient) =>
      write(
        client,
        { topic: THROTTLED, partition: 0 },
        Array.from({ length: chance.pick([1, 1, 1, 8]) }, draw),
      )
    this.#sending.push(this.#guard(this.#send(600, send)))
  }

  async #send(thinkMs: number, step: (client: KafkaClient) => Promise<unknown>): Promise<void> {
    const [client, chance] = [this.clients.newClient(), this.chance.fork()]
    for (; this.phase !== 'draining'; await this.sleep(chance.exponential(thinkMs)))
      if (this.isBusy) await step(client)
  }

  async #createLetters(): Promise<void> {
    const config = { [TAKES_DEAD_LETTERS]: 'true', 'min.insync.replicas': '2' }
    // Two brokers may be drained by then.
    const topic = { topicName: LETTERS, numPartitions: 2, replicationFactor: 2, config }
    for (
      await this.sleep(this.sharePlan.lettersAfterMs);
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

  #guard(running: Promise<unknown>): Promise<void> {
    return running.then(
      () => {},
      error => this.witness.fail(error),
    )
  }

  /** Consumers go on until the groups are drained. */
  protected override get fallsSilent(): boolean {
    return false
  }

  protected override async peace(): Promise<void> {
    this.phase = 'mending'
    await super.peace()
    this.phase = 'busy'
    await this.advance(this.timeline.now + BUSY_MS)
    this.phase = 'draining'
    const draining = Promise.all(this.#sending).then(() => groupsDrain(this))
    await this.runToEnd(draining, STEP_MS, 'the share groups are drained')
  }
}
