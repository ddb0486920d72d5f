import { scheduleNameOf } from '../../../src/shared/base/schedule-name.ts'
import { QUEUES_CAN_BE_DIRECT, supports } from '../../../src/shared/metadata/features.ts'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { scheduleTopicConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { DIRECT } from '../../../src/shared/metadata/share-config.ts'
import { BROKER_LIMITS } from '../../../src/storage-node/broker/limits.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Layer } from '../brokers/layer.ts'
import { COMPACTED } from '../brokers/operator.ts'
import { type BrokerPlan, NEWEST, withoutLoss } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { excused } from '../excuses.ts'
import { type Client, inProcess, QueueCalls } from './queue-calls.ts'

export const LOCK_MS = 2_000
/** Faults leave few moments in which a job gets anywhere. So after them all go on for this long. */
const BUSY_MS = 3_000
const SETTLE_MS = 600_000

const CONFIG = {
  [DIRECT]: 'true',
  'dmq.share.tracked': 'true',
  'share.auto.offset.reset': 'earliest',
  'share.record.lock.duration.ms': `${LOCK_MS}`,
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': '200',
}

/** A layer with direct queues of its own, and with senders, workers and an operator of those. */
export abstract class DirectLayer implements Layer {
  readonly createsQueues = true
  /** The level from which its queues can be created. */
  protected readonly since: number = QUEUES_CAN_BE_DIRECT
  protected run!: BrokerRun
  protected chance!: Chance
  protected calls!: QueueCalls
  protected phase: 'faults' | 'mending' | 'busy' | 'draining' | 'drained' = 'faults'
  readonly #loops = { sending: [] as Promise<void>[], working: [] as Promise<void>[] }
  #created: Promise<void> = Promise.resolve()

  /** By the name of each queue, with its further settings. */
  protected abstract configs(): Readonly<Record<string, Readonly<Record<string, string>>>>
  protected abstract begin(): void
  /** Called when only the workers go on, and no fault. */
  protected abstract drain(): Promise<void>

  get isAtPeace(): boolean {
    return this.phase !== 'faults'
  }

  plan(plan: BrokerPlan): BrokerPlan {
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
  }

  async prepare(): Promise<void> {
    const { run } = this
    const names = Object.keys(this.configs())
    await run.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    for (const name of names) {
      await run.createTopic(name, 1)
      const config = { ...COMPACTED, ...scheduleTopicConfig(name), 'segment.ms': '1000' }
      await run.createTopic(scheduleNameOf(name), 1, config)
    }
    run.records.spared = new Set([
      ...run.records.spared,
      GROUPS_TOPIC,
      ...names,
      ...names.map(scheduleNameOf),
    ])
    this.#created = this.#guard(this.#createQueues())
    if (supports(run.operator.image!.cluster, this.since))
      await this.runToEnd(this.#created, `${names} are created`)
  }

  start(): void {
    this.#created = this.#guard(this.#created.then(() => this.begin()))
  }

  /** They are refused until an upgrade has raised the level. */
  async #createQueues(): Promise<void> {
    const { operator, world } = this.run
    for (const [group, own] of Object.entries(this.configs())) {
      const body = { group, config: { ...CONFIG, ...own } }
      while ((await operator.ask('PATCH', '/configs', body))?.status !== 200) await this.sleep(200)
      const start = () =>
        inProcess(this.chance.pick(world.machines).process, async ({ assembled }) => {
          const shard = await assembled!.coordinators.groups.shardOf(group)
          return typeof shard !== 'string' && (await shard.shares.reset(group, [])) === null
        })
      while ((await start()) !== true) await this.sleep(50)
    }
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.run.timeline.after(ms, resolve))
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
    }
    await this.runToEnd(finish(), `${Object.keys(this.configs())} are drained`)
  }

  protected runToEnd(running: Promise<void>, what: string): Promise<void> {
    let isOver = false
    void this.#guard(running).then(() => {
      isOver = true
    })
    return this.run.until(() => isOver, SETTLE_MS, what)
  }
}
