import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { PREFER_PARTIAL } from 'dmq-wire/rest/job-limits'
import type { AcknowledgeAnswer, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { queueLogConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import type { Layer } from '../brokers/layer.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'
import { type Config, createQueue, servesQueues } from './create-queue.ts'
import { skewMsOf } from './skew.ts'
import { STEP_MS, TrialSite } from './trial-site.ts'

const QUEUE = 'trial'
const SCHEDULE = { topic: queueLogNameOf(QUEUE), partition: 0 }
const LOCK_MS = 1_000
const TRIAL_MS = 600_000

/** Runs one trial with a queue before any other work, and deletes that queue. */
export class QueueTrials implements Layer {
  readonly createsQueues = true
  readonly #turn: number | null
  #site!: TrialSite

  constructor(turn: number | null = null) {
    this.#turn = turn
  }

  attach(run: BrokerRun): void {
    this.#site = new TrialSite(run, run.chance.fork())
  }

  async prepare(): Promise<void> {
    const { run } = this.#site
    if (!servesQueues(run)) return
    await run.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await run.runToEnd(this.#runOne(), TRIAL_MS, 'the trial is over')
  }

  async #runOne(): Promise<void> {
    const site = this.#site
    await site.choose([this.#absentPartitions, this.#poisonJob], this.#turn).call(this)
    await site.until(
      'the deletion of the queue',
      async () => (await site.run.operator.ask('DELETE', `/queues/${QUEUE}`))?.status === 404,
    )
    await site.deleteTopics()
  }

  /** First a partition of its topic stays away, and then its own log. */
  async #absentPartitions(): Promise<void> {
    const site = this.#site
    const { world, coverage } = site.run
    await this.#create({ 'share.record.lock.duration.ms': '600000' }, 3, 1)
    const places = site.truth.placesOf(QUEUE)
    for (const place of places) await site.send(place, ['first'])
    const held: ReceivedJob[] = []
    await site.until('a job of each partition', async () => held.push(...(await this.#receive())) >= 3)

    const leader = site.truth.leaderOf(SCHEDULE)!
    const away = places.map(place => site.truth.leaderOf(place)!).find(id => id !== leader)
    const healthy = places.find(place => site.truth.leaderOf(place) !== away)
    if (away === undefined || healthy === undefined) return
    world.kill(world.machine(away))
    await site.send(healthy, ['second'])
    await site.until('a new job of a healthy partition', async () =>
      (await this.#receive()).some(({ value }) => value === 'second'),
    )
    world.start(world.machine(away))

    const { receipt } = held[0]!
    const accept = (headers: Config) =>
      site.post<AcknowledgeAnswer>(`queues/${QUEUE}/acknowledge`, { accept: [receipt] }, headers)
    world.kill(world.machine(leader))
    await site.until('the word that a receipt is undecided', async () => {
      const { status, body } = await accept(PREFER_PARTIAL)
      return status === 200 && `${body.undecided}` === receipt && body.lost.length === 0
    })
    coverage.add('receiptsUndecided')
    if ((await accept({})).status === 200)
      violated('Q7', 'a worker that knows no undecided receipts is told that all are confirmed')
    world.start(world.machine(leader))
    await site.until('the acceptance at the leader that is back', async () => {
      const { status, body } = await accept({})
      return status === 200 && body.lost.length === 0
    })
    coverage.add('partitionsAbsent')
  }

  /** Each worker dies with all that it holds as soon as it has the poison job. */
  async #poisonJob(): Promise<void> {
    const site = this.#site
    const { run, chance } = site
    const attempts = chance.pick([3, 5, 8])
    const config = {
      'share.delivery.count.limit': `${attempts}`,
      'share.record.lock.duration.ms': `${LOCK_MS}`,
    }
    await this.#create(config, 4, 3)
    const healthy = new Set<string>()
    for (const place of site.truth.placesOf(QUEUE)) {
      const values = [1, 2, 3, 4].map(i => `${place.partition}-${i}`)
      for (const value of values) healthy.add(value)
      await site.send(place, place.partition === 2 ? ['poison', ...values] : values)
    }
    let crashes = 0
    await site.until(
      () => `the end of the poison job, with ${attempts} attempts, and of ${[...healthy]}`,
      async () => {
        const worker = chance.uuid()
        const held = [...(await this.#receive(worker)), ...(await this.#receive(worker))]
        if (held.some(({ value }) => value === 'poison')) {
          crashes += 1
          await run.sleep(2 * LOCK_MS + skewMsOf(run))
        } else {
          await site.post(`queues/${QUEUE}/acknowledge`, { accept: held.map(({ receipt }) => receipt) })
          for (const { value } of held) healthy.delete(value as string)
        }
        return healthy.size === 0 && crashes === attempts
      },
      'Q8',
      10 * STEP_MS,
    )
    run.coverage.add('poisonJobsAlone')
  }

  async #create(config: Config, partitions: number, replicas: number): Promise<void> {
    await this.#site.createTopic(QUEUE, partitions, replicas)
    await this.#site.createTopic(SCHEDULE.topic, 1, replicas, queueLogConfig(QUEUE))
    await createQueue(this.#site.run, QUEUE, config)
  }

  async #receive(worker = 'one'): Promise<readonly ReceivedJob[]> {
    const asked = { worker, max: 100, waitMs: 100, requestId: this.#site.chance.uuid() }
    const { status, body } = await this.#site.post<{ records: ReceivedJob[] }>(
      `queues/${QUEUE}/receive`,
      asked,
    )
    return status === 200 ? body.records : []
  }
}
