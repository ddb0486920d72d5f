// Troubles of a real week, each on a queue of its own in a cluster that is otherwise healthy. Under random faults nothing has a
// deadline, so only here can it be judged that one queue's trouble stays in that queue.

import { ownConfigOf } from '../../../src/shared/metadata/config-owners.ts'
import { scheduleTopicConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { RETENTION_WAITS_FOR, TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Header } from '../../../src/shared/protocol/kafka/records.ts'
import { SCHEDULE_HEADERS } from '../../../src/shared/protocol/kafka/scheduled-record.ts'
import { SCHEDULE_VERSION } from '../../../src/shared/protocol/rest/client/move-job.ts'
import { PREFER_PARTIAL } from '../../../src/shared/protocol/rest/job-limits.ts'
import type { AcknowledgeAnswer, ReceivedJob } from '../../../src/shared/protocol/rest/job-schemas.ts'
import type { Chance } from '../../harness/chance.ts'
import { FREE_BYTES_MIN } from '../brokers/assembly-options.ts'
import { violated } from '../invariants/violation.ts'
import { storedOf } from './liveness.ts'
import type { QueuesRun } from './run.ts'
import { write } from './senders.ts'

/** Enough for a failover of the coordinator, many times over. */
const STEP_MS = 30_000
const LOCK_MS = 1_000
const DAY_MS = 86_400_000

type Config = Readonly<Record<string, string>>
type Answer<Body> = { readonly status: number; readonly body: Body }
type Received = { readonly records: readonly ReceivedJob[] }

export class Trials {
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #topics: string[] = []
  #nodes: readonly number[]

  constructor(run: QueuesRun, chance: Chance) {
    this.#run = run
    this.#chance = chance
    this.#nodes = run.world.machines.map(({ id }) => id)
  }

  /** Runs one trial and that of a cut lock, and deletes their topics. With `turn`, the trials come one after the other, and not by chance. */
  async runOne(turn: number | null): Promise<void> {
    const trials = [
      this.#absentPartition,
      this.#backlog,
      this.#poisonJob,
      this.#lateOriginal,
      this.#smallDisks,
    ]
    await (turn === null ? this.#chance.pick(trials) : trials[turn % trials.length]!).call(this)
    await this.#cutLock()
    for (const name of this.#topics)
      await this.#change(
        'DELETE',
        `/topics/${name}?force=true`,
        undefined,
        () => !this.#run.operator.image?.topic(name),
      )
  }

  async #absentPartition(): Promise<void> {
    const { world, coverage, truth } = this.#run
    const name = await this.#queue('split', { 'share.record.lock.duration.ms': '600000' }, 2, 1)
    for (const partition of [0, 1]) await this.#send(name, partition, ['first'])
    const held: ReceivedJob[] = []
    await this.#until('a job of each partition', async () => held.push(...(await this.#receive(name))) === 2)
    const [healthy, absent] = held.sort((a, b) => a.partition - b.partition).map(({ receipt }) => receipt)
    const [staying, leaving] = [0, 1].map(partition => truth.leaderOf({ topic: name, partition })!)
    if (staying === leaving) return
    const all = this.#nodes
    this.#nodes = all.filter(id => id !== leaving)
    world.kill(world.machine(leaving!))

    const accept = (headers: Config) =>
      this.#post<AcknowledgeAnswer>(`queues/${name}/acknowledge`, { accept: [healthy, absent] }, headers)
    await this.#until('the acceptance in the healthy partition', async () => {
      const { status, body } = await accept(PREFER_PARTIAL)
      return status === 200 && `${body.undecided}` === absent && body.lost.length === 0
    })
    if ((await accept({})).status === 200)
      violated('Q7', 'a worker that knows no undecided receipts is told that all are confirmed')
    await this.#send(name, 0, ['second'])
    await this.#until(
      'a new job of the healthy partition',
      async () => (await this.#receive(name)).length > 0,
    )

    world.start(world.machine(leaving!))
    this.#nodes = all
    await this.#until(
      'the acceptance in the partition that is back',
      async () => (await accept({})).status === 200,
    )
    coverage.add('partitionsAbsent')
  }

  /** A record is locked for a waiting worker, and its leader dies before the follower has it. */
  async #cutLock(): Promise<void> {
    const { world, coverage, truth, timeline } = this.#run
    const name = await this.#queue('cut', { 'share.record.lock.duration.ms': '600000' }, 1, 2)
    const place = { topic: name, partition: 0 }
    const running: ReceivedJob[] = []
    await this.#send(name, 0, ['running'])
    await this.#until('the first job', async () => running.push(...(await this.#receive(name))) > 0)

    const { image } = world.machines.find(({ process }) => process?.broker?.clusterView.image.topic(name))!
      .process!.broker!.clusterView
    const topic = image.topic(name)!
    const { replicas, isr } = image.partition(topic.rows[0]!)
    const leader = truth.leaderOf(place)
    if (leader === null || isr !== 3) return
    const follower = replicas.find(id => id !== leader)!
    const waiting = this.#post<Received>(`queues/${name}/receive`, { worker: 'two', waitMs: 2_000 })
    await this.#run.sleep(200)
    world.wire.links.cut(leader, follower)
    const writing = write(this.#run.client, place, [{ key: null, value: Buffer.from('doomed') }])
    const isLocked = (): boolean =>
      storedOf(this.#run, { group: name, topicId: topic.id }, 0)?.state.progress.uncommitted === 1
    for (const end = timeline.now + 300; !isLocked() && timeline.now < end;) await this.#run.sleep(5)
    const wasLocked = isLocked()
    // The response of a leader that does not wait for the record would be under way by then.
    await this.#run.sleep(this.#chance.pick([0, 100]))
    world.kill(world.machine(leader))
    world.wire.links.mend(leader, follower)
    await this.#until('a new leader', async () => truth.leaderOf(place) === follower)
    world.start(world.machine(leader))

    const [{ body }] = await Promise.all([waiting, writing])
    const heard = [...(body.records ?? [])]
    await this.#send(name, 0, ['successor'])
    const hasSuccessor = (): boolean => heard.some(({ value }) => value === 'successor')
    await this.#until(
      'the job that takes the offset of a cut one',
      async () => heard.push(...(await this.#receive(name))) > 0 && hasSuccessor(),
      'Q14',
    )
    const stored = truth
      .committed(place)
      .slice(0)
      .map(({ record }) => record.value)
    if (heard.some(({ value }) => !stored.includes(value as string)))
      violated('Q3', 'a worker has got a record that was never committed')
    if (heard.some(({ value, deliveryCount }) => value === 'successor' && deliveryCount > 1))
      violated('Q14', 'a job has paid for the attempt of a record that was cut')
    await this.#until('the acceptance of the job that ran meanwhile', async () => {
      const { status, body } = await this.#post<AcknowledgeAnswer>(`queues/${name}/acknowledge`, {
        accept: [running[0]!.receipt],
      })
      if (status === 200 && body.lost.length > 0)
        violated('Q14', 'a clean election has voided the receipt of a running job')
      return status === 200
    })
    if (wasLocked && !stored.includes('doomed')) coverage.add('earlyLocksCut')
  }

  /** Two keys of the backlog are held, so its leader reads ahead as far as it may. The other queue has jobs in memory too. */
  async #backlog(): Promise<void> {
    const lock = { 'share.record.lock.duration.ms': '600000' }
    const [ordered, other] = [
      await this.#queue('backlog', { ...lock, 'dmq.share.order': 'key' }, 4, 1),
      await this.#queue('other', lock, 1, 1),
    ]
    const values = Array.from({ length: 10 }, (_, i) => `${i}`)
    for (let i = 0; i < 240; i++) await this.#send(ordered, i % 4, values, `k${Math.floor(i / 120)}`)
    for (let i = 0; i < 10; i++) await this.#receive(ordered)
    const count = this.#run.brokerPlan.budgets!.jobBytes === 1 ? 10 : 100
    for (let sent = 0; sent < count; sent += values.length) await this.#send(other, 0, values)
    let held = 0
    await this.#until(`${count} jobs beside a backlog`, async () => {
      held += (await this.#receive(other)).length
      return held === count
    })
    this.#run.coverage.add('backlogsBeside')
  }

  /** Each worker dies with all that it holds as soon as it has the poison job. */
  async #poisonJob(): Promise<void> {
    const attempts = this.#chance.pick([3, 5, 8])
    const config = {
      'share.delivery.count.limit': `${attempts}`,
      'share.record.lock.duration.ms': `${LOCK_MS}`,
    }
    const name = await this.#queue('poisoned', config, 4, 3)
    const healthy = new Set<string>()
    for (let partition = 0; partition < 4; partition++) {
      const values = [1, 2, 3, 4].map(i => `${partition}-${i}`)
      for (const value of values) healthy.add(value)
      await this.#send(name, partition, partition === 2 ? ['poison', ...values] : values)
    }
    let crashes = 0
    await this.#until(
      () => `the end of the poison job, with ${attempts} attempts, and of ${[...healthy]}`,
      async () => {
        const worker = this.#chance.uuid()
        const held = [...(await this.#receive(name, worker)), ...(await this.#receive(name, worker))]
        if (held.some(({ value }) => value === 'poison')) {
          crashes += 1
          await this.#run.sleep(2 * LOCK_MS + this.#run.skewMs)
        } else {
          await this.#post(`queues/${name}/acknowledge`, { accept: held.map(({ receipt }) => receipt) })
          for (const { value } of held) healthy.delete(value as string)
        }
        return healthy.size === 0 && crashes === attempts
      },
      'Q8',
      10 * STEP_MS,
    )
    this.#run.coverage.add('poisonJobsAlone')
  }

  /** A backlog has filled the disks, so that clients are refused. Its end must free them, though one job needs a dead letter. */
  async #smallDisks(): Promise<void> {
    const { world, truth, coverage } = this.#run
    const name = 'cramped'
    await this.#topic(`dlq.${name}`, 1, 3, { [TAKES_DEAD_LETTERS]: 'true' })
    const config = {
      'share.record.lock.duration.ms': '600000',
      'errors.deadletterqueue.topic.name': `dlq.${name}`,
    }
    await this.#queue(name, config, 1, 3)
    const retention = { 'retention.ms': '1', [RETENTION_WAITS_FOR]: name }
    await this.#change(
      'PATCH',
      `/topics/${name}`,
      { config: retention },
      () => this.#run.operator.image!.topic(name)!.config['retention.ms'] === '1',
    )
    await this.#send(name, 0, ['dies', 'a', 'b'])
    const held: ReceivedJob[] = []
    await this.#until('the backlog', async () => held.push(...(await this.#receive(name))) >= 3)

    const free = world.machines.map(({ disk }) => disk.free)
    for (const { disk } of world.machines) disk.free = 1.6 * FREE_BYTES_MIN
    await this.#until('clients are refused', async () =>
      world.machines.every(({ process }) => process!.broker!.writeFault !== null),
    )
    const [dies, ...others] = held.map(({ receipt }) => receipt)
    const outcomes = { accept: others, reject: [{ receipt: dies }] }
    await this.#until(
      'the outcomes',
      async () => (await this.#post(`queues/${name}/acknowledge`, outcomes)).status === 200,
    )
    await this.#until(
      'retention on a full disk',
      async () => truth.start({ topic: name, partition: 0 }) >= 3,
      'Q7',
      10 * STEP_MS,
    )
    for (const [i, { disk }] of world.machines.entries()) disk.free = free[i]!
    await this.#until('clients are taken', async () =>
      world.machines.every(({ process }) => process!.broker!.writeFault === null),
    )
    coverage.add('fullDisksFreed')
  }

  /** A move is repeated and followed by another. Then its original arrives. */
  async #lateOriginal(): Promise<void> {
    const name = await this.#queue('moved', {}, 1, 3)
    const schedule = `${name}.scheduled`
    await this.#topic(schedule, 1, 3, scheduleTopicConfig(name))
    await this.#send(schedule, 0, ['later'], 'id', [
      { name: SCHEDULE_HEADERS.delay, value: Buffer.from(`${DAY_MS}`) },
    ])
    const move = (delayMs: number, version: number) =>
      this.#post<{ error?: { details?: { version?: number } } }>(
        `schedules/${schedule}/move`,
        { id: 'id', delayMs },
        { [SCHEDULE_VERSION]: `${version}` },
      )
    const moved = async (delayMs: number): Promise<number> => {
      let version = 0
      await this.#until('a move', async () => {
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
    this.#run.coverage.add('originalsLate')
  }

  async #queue(name: string, own: Config, partitions: number, replicas: number): Promise<string> {
    const { operator, queueOperator } = this.#run
    await this.#topic(name, partitions, replicas, {})
    const config = { 'share.auto.offset.reset': 'earliest', ...own }
    await this.#change('PATCH', '/configs', { group: name, config }, () =>
      this.#run.world.machines.every(({ process }) => {
        const cluster = process?.broker?.clusterView.image.cluster ?? operator.image!.cluster
        return ownConfigOf(cluster, { kind: 'group', name }) !== undefined
      }),
    )
    await queueOperator.setStates(name, () => [])
    return name
  }

  async #topic(
    topicName: string,
    numPartitions: number,
    replicationFactor: number,
    config: Config,
  ): Promise<void> {
    this.#topics.push(topicName)
    const body = { topicName, numPartitions, replicationFactor, config }
    await this.#change(
      'POST',
      '/topics',
      body,
      () => this.#run.operator.image?.topic(topicName) !== undefined,
    )
  }

  #change(method: string, path: string, body: object | undefined, isDone: () => boolean): Promise<void> {
    return this.#until(`${method} ${path}`, async () => {
      await this.#run.operator.ask(method, path, body)
      return isDone()
    })
  }

  #send(
    topic: string,
    partition: number,
    values: readonly string[],
    key?: string,
    headers: Header[] = [],
  ): Promise<void> {
    const records = values.map(value => ({
      key: key === undefined ? null : Buffer.from(key),
      value: Buffer.from(value),
      headers,
    }))
    return this.#until(`a write to ${topic}`, () => write(this.#run.client, { topic, partition }, records))
  }

  async #receive(name: string, worker = 'one'): Promise<readonly ReceivedJob[]> {
    const asked = { worker, max: 100, waitMs: 100, requestId: this.#chance.uuid() }
    const { status, body } = await this.#post<Received>(`queues/${name}/receive`, asked)
    return status === 200 ? body.records : []
  }

  async #post<Body>(path: string, body: object, headers: Config = {}): Promise<Answer<Body>> {
    const request = { method: 'POST', path: `/api/v1/storage/${path}`, body: JSON.stringify(body), headers }
    const answer = await this.#run.records.ask(this.#chance.pick(this.#nodes), request, STEP_MS / 2)
    return (answer ?? { status: 0, body: {} }) as Answer<Body>
  }

  async #until(
    what: string | (() => string),
    isDone: () => Promise<boolean>,
    invariant = 'Q7',
    ms = STEP_MS,
  ): Promise<void> {
    const { timeline } = this.#run
    for (const end = timeline.now + ms; !(await isDone()); await this.#run.sleep(20))
      if (timeline.now > end)
        violated(invariant, `not within ${ms} ms: ${typeof what === 'string' ? what : what()}`)
  }
}
