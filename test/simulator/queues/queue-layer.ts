import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { queueLogConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import { BROKER_LIMITS } from '../../../src/storage-node/broker/limits.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Layer } from '../brokers/layer.ts'
import { COMPACTED } from '../brokers/operator.ts'
import { type BrokerPlan, NEWEST, withoutLoss } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { KafkaClient } from '../clients/kafka-client.ts'
import { Truth } from '../copies/truth.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import { type Config, createQueue, DEAD_LETTER_TOPIC, servesQueues } from './create-queue.ts'
import { type Client, QueueCalls } from './queue-calls.ts'

export const LOCK_MS = 2_000
/** Faults leave few moments in which a job gets anywhere. So after them all go on for this long. */
const BUSY_MS = 3_000
const DRAIN_MS = 240_000
const SETTLE_MS = 600_000

const CONFIG = {
  'share.delivery.count.limit': '5',
  'share.record.lock.duration.ms': `${LOCK_MS}`,
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': '200',
}

/** A rule, and what it still waits for. */
export type Missing = readonly [invariant: string, text: string]

/** A layer with queues of its own, and with senders, workers and an operator of those. */
export abstract class QueueLayer implements Layer {
  readonly createsQueues = true
  protected run!: BrokerRun
  protected chance!: Chance
  protected calls!: QueueCalls
  protected truth!: Truth
  protected phase: 'faults' | 'mending' | 'busy' | 'draining' | 'drained' = 'faults'
  readonly #loops = { sending: [] as Promise<void>[], working: [] as Promise<void>[] }
  #created: Promise<void> = Promise.resolve()

  /** By the name of each queue, with its further settings. */
  protected abstract configs(): Readonly<Record<string, Config>>
  protected abstract begin(): void
  /** Called when only the workers go on, and no fault. */
  protected abstract drain(): Promise<void>
  /** Called when the workers have stopped too. */
  protected async atRest(): Promise<void> {}

  /** The topic that each of its queues subscribes to. */
  protected get topic(): { readonly partitions: number; readonly cleanup?: Config } {
    return { partitions: 1 }
  }

  get isAtPeace(): boolean {
    return this.phase !== 'faults'
  }

  plan(plan: BrokerPlan, _: Chance): BrokerPlan {
    // One move at a time would take too long for the many partitions of the groups.
    const movesMax = Math.max(3, plan.controller.movesMax)
    const controller = { ...plan.controller, movesMax, foundingLevels: { 'metadata.version': NEWEST } }
    // A schedule grows by megabytes, which a new replica could not copy in time with the smallest fetches.
    const { fetchBytes, fetchPartitionBytes } = BROKER_LIMITS
    const broker = { ...plan.limits.broker, fetchBytes, fetchPartitionBytes }
    const drawn = plan.limits.broker
    excused('limit-raised', plan.controller.movesMax < movesMax, 'movesMax')
    excused(
      'limit-raised',
      drawn.fetchBytes < fetchBytes || drawn.fetchPartitionBytes < fetchPartitionBytes,
      'fetchBytes',
    )
    return withoutLoss({ ...plan, controller, limits: { ...plan.limits, broker } })
  }

  attach(run: BrokerRun): void {
    this.run = run
    this.chance = run.chance.fork()
    this.calls = new QueueCalls(run, this.chance, this)
    this.truth = new Truth(run)
  }

  /** The topics come first, since a queue would make them with segments that no run fills. */
  async prepare(): Promise<void> {
    const { run } = this
    const names = Object.keys(this.configs())
    const letterTopics = new Set(
      Object.values(this.configs()).flatMap(config => config[DEAD_LETTER_TOPIC] ?? []),
    )
    await run.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    for (const name of letterTopics) await run.createTopic(name, 1, { [TAKES_DEAD_LETTERS]: 'true' })
    for (const name of names) {
      await run.createTopic(name, this.topic.partitions, this.topic.cleanup)
      await run.createTopic(queueLogNameOf(name), 1, { ...COMPACTED, ...queueLogConfig(name) })
    }
    const own = [GROUPS_TOPIC, ...letterTopics, ...names, ...names.map(queueLogNameOf)]
    run.records.spared = new Set([...run.records.spared, ...own])
    this.#created = this.#guard(this.#createQueues())
    if (servesQueues(run)) await this.runToEnd(this.#created, `${names} are created`)
  }

  start(): void {
    this.#created = this.#guard(this.#created.then(() => this.begin()))
  }

  async #createQueues(): Promise<void> {
    for (const [name, own] of Object.entries(this.configs()))
      await createQueue(this.run, name, { ...CONFIG, ...own })
  }

  sleep(ms: number): Promise<void> {
    return this.run.sleep(ms)
  }

  protected newProducer(): KafkaClient {
    const { world, trace } = this.run
    return new KafkaClient({ id: 0, world, trace, chance: this.chance.fork() })
  }

  /** Those that are `sending` end before the queues are drained. */
  protected loop(
    kind: 'sending' | 'working',
    thinkMs: number,
    step: (client: Client) => Promise<unknown>,
  ): void {
    const client = { id: this.chance.uuid(), request: 0 }
    const goesOn = (): boolean =>
      this.phase !== 'drained' && (kind === 'working' || this.phase !== 'draining')
    const repeat = async (): Promise<void> => {
      for (; goesOn(); await this.sleep(this.chance.exponential(thinkMs)))
        if (kind === 'working' || !excused('senders-pause', this.phase === 'mending', client.id))
          await step(client)
    }
    this.#loops[kind].push(this.#guard(repeat()))
  }

  #guard(running: Promise<void>): Promise<void> {
    return running.catch(error => this.run.witness.fail(error))
  }

  /** A simulated follower copies so little at a time that it might never catch up with the senders. */
  stopFaults(): void {
    this.phase = 'mending'
  }

  async calm(): Promise<void> {
    this.phase = 'busy'
    const finish = async (): Promise<void> => {
      await this.#created
      await this.sleep(BUSY_MS)
      this.phase = 'draining'
      await Promise.all(this.#loops.sending)
      await this.drain()
      this.phase = 'drained'
      await Promise.all(this.#loops.working)
      await this.atRest()
    }
    await this.runToEnd(finish(), `${Object.keys(this.configs())} are drained`)
  }

  protected async untilNothingIsMissing(look: () => Promise<Missing | null>): Promise<void> {
    const { timeline } = this.run
    const end = timeline.now + DRAIN_MS
    for (let missing = await look(); missing !== null; missing = await look()) {
      if (timeline.now > end) violated(missing[0], `not within ${DRAIN_MS} ms of peace: ${missing[1]}`)
      await this.sleep(500)
    }
  }

  protected runToEnd(running: Promise<void>, what: string): Promise<void> {
    return this.run.runToEnd(running, SETTLE_MS, what)
  }
}
