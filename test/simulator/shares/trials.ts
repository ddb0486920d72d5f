import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { SCHEDULE_VERSION } from 'dmq-wire/rest/client/move-job'
import { queueLogConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { RETENTION_WAITS_FOR, TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import { ACQUIRE_MODES } from '../../../src/shared/protocol/kafka/apis/share-groups.ts'
import type { Chance } from '../../harness/chance.ts'
import { FREE_BYTES_MIN } from '../brokers/assembly-options.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { KafkaClient } from '../clients/kafka-client.ts'
import { violated } from '../invariants/violation.ts'
import type { Config } from '../queues/create-queue.ts'
import { STEP_MS, TrialSite } from '../queues/trial-site.ts'
import { configure, setStates } from './operator.ts'
import { ShareSession } from './session.ts'

const DAY_MS = 86_400_000
const WANTED = { maxRecords: 100, maxBytes: 100_000, mode: ACQUIRE_MODES.recordLimit }

/** Trials of share groups and of delayed records. */
export class ShareTrials {
  readonly #site: TrialSite
  /** By their partitions. */
  readonly #clients = new Map<string, KafkaClient>()

  constructor(run: BrokerRun, chance: Chance) {
    this.#site = new TrialSite(run, chance)
  }

  /** Runs one trial, and deletes its topics. */
  async runOne(turn: number | null): Promise<void> {
    await this.#site.choose([this.#backlog, this.#lateOriginal, this.#smallDisks], turn).call(this)
    for (const client of this.#clients.values()) void client.end()
    await this.#site.deleteTopics()
  }

  /** Two keys of the backlog are held, so its leaders read ahead as far as they may. The other group has records in memory too. */
  async #backlog(): Promise<void> {
    const site = this.#site
    await this.#create('backlog', { 'dmq.share.order': 'key' }, 4, 1)
    await this.#create('other', {}, 1, 1)
    const values = Array.from({ length: 10 }, (_, i) => `${i}`)
    for (let i = 0; i < 240; i++)
      await site.send({ topic: 'backlog', partition: i % 4 }, values, `k${Math.floor(i / 120)}`)
    for (let partition = 0; partition < 4; partition++) {
      const session = await this.#hold('backlog', partition, 1)
      for (let i = 0; i < 3; i++) await session.fetch([], WANTED)
    }
    const count = site.run.brokerPlan.budgets!.jobBytes === 1 ? 10 : 100
    for (let sent = 0; sent < count; sent += values.length)
      await site.send({ topic: 'other', partition: 0 }, values)
    await this.#hold('other', 0, count)
    site.run.coverage.add('backlogsBeside')
  }

  /** A backlog has filled the disks, so that clients are refused. Its end must free them, though one record needs a dead letter. */
  async #smallDisks(): Promise<void> {
    const site = this.#site
    const { world, operator, coverage } = site.run
    const name = 'cramped'
    const place = { topic: name, partition: 0 }
    await site.createTopic(`dlq.${name}`, 1, 3, { [TAKES_DEAD_LETTERS]: 'true' })
    await this.#create(name, { 'errors.deadletterqueue.topic.name': `dlq.${name}` }, 1, 3)
    const config = { 'retention.ms': '1', [RETENTION_WAITS_FOR]: name }
    const isChanged = (): boolean => operator.image?.topic(name)?.config['retention.ms'] === '1'
    await site.change('PATCH', `/topics/${name}`, { config }, isChanged)
    await site.send(place, ['dies', 'a', 'b'])
    let session = await this.#hold(name, 0, 3)

    const free = world.machines.map(({ disk }) => disk.free)
    for (const { disk } of world.machines) disk.free = 1.6 * FREE_BYTES_MIN
    await site.until('clients are refused', async () =>
      world.machines.every(({ process }) => process!.broker!.writeFault !== null),
    )
    let offsets = [0, 1, 2]
    const isFreed = async (): Promise<boolean> => {
      const said = offsets.map(offset => ({ offset, type: offset === 0 ? 'reject' : 'accept' }) as const)
      const fetched = await session.fetch(said, WANTED)
      // The leader may have moved, which ends the session. Its records come again, unless their outcomes were stored.
      if (typeof fetched === 'string') session = this.#open(name, 0)
      offsets = typeof fetched === 'string' ? [] : fetched.map(({ offset }) => offset)
      return site.truth.start(place) >= 3
    }
    await site.until('retention on a full disk', isFreed, 'Q7', 10 * STEP_MS)
    for (const [i, { disk }] of world.machines.entries()) disk.free = free[i]!
    await site.until('clients are taken', async () =>
      world.machines.every(({ process }) => process!.broker!.writeFault === null),
    )
    coverage.add('fullDisksFreed')
  }

  /** The move of a delayed record is repeated and followed by another. Then its original arrives. */
  async #lateOriginal(): Promise<void> {
    const site = this.#site
    const schedule = queueLogNameOf('moved')
    await site.createTopic('moved', 1, 3)
    await site.createTopic(schedule, 1, 3, queueLogConfig('moved'))
    await site.send({ topic: schedule, partition: 0 }, ['later'], 'id', [
      { name: SCHEDULE_HEADERS.delay, value: Buffer.from(`${DAY_MS}`) },
    ])
    const move = (delayMs: number, version: number) =>
      site.post<{ error?: { details?: { version?: number } } }>(
        `schedules/${schedule}/move`,
        { id: 'id', delayMs },
        { [SCHEDULE_VERSION]: `${version}` },
      )
    const moved = async (delayMs: number): Promise<number> => {
      let version = 0
      await site.until('a move', async () => {
        const { status, body } = await move(delayMs, version)
        version = body.error?.details?.version ?? version
        return status === 200
      })
      return version
    }
    const version = await moved(60_000)
    await moved(DAY_MS)
    if ((await move(60_000, version)).status === 200)
      violated('Q8', 'a late original has undone a later move')
    site.run.coverage.add('originalsLate')
  }

  /** Creates a topic, and the share group of its name. */
  async #create(name: string, own: Config, partitions: number, replicas: number): Promise<void> {
    const { run, chance } = this.#site
    await this.#site.createTopic(name, partitions, replicas)
    const usual = { 'share.auto.offset.reset': 'earliest', 'share.record.lock.duration.ms': '600000' }
    await configure(run, name, { ...usual, ...own })
    await setStates(run, chance, name)
  }

  #open(name: string, partition: number): ShareSession {
    const site = this.#site
    const place = { topic: name, topicId: site.truth.idOf(name), partition }
    // The locks of a session that has failed end with its connection.
    void this.#clients.get(`${name}/${partition}`)?.end()
    const client = site.newClient()
    this.#clients.set(`${name}/${partition}`, client)
    return new ShareSession(client, name, site.chance.uuid(), place)
  }

  /** Resolves with a session that holds at least so many records. */
  async #hold(name: string, partition: number, count: number): Promise<ShareSession> {
    let session = this.#open(name, partition)
    let held = 0
    await this.#site.until(`${count} records of ${name}/${partition}`, async () => {
      const fetched = await session.fetch([], WANTED)
      if (typeof fetched === 'string') session = this.#open(name, partition)
      held = typeof fetched === 'string' ? 0 : held + fetched.length
      return held >= count
    })
    return session
  }
}
