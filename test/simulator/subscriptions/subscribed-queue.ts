import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { violated } from '../invariants/violation.ts'
import type { Client } from '../queues/queue-calls.ts'
import { QueueLayer } from '../queues/queue-layer.ts'
import { write } from '../queues/senders.ts'

const QUEUE = 'events'
const PLACE = { topic: QUEUE, partition: 0 }
/** The queue is fair, and so parks a key that has more than two jobs. */
const KEYS = [null, Buffer.from('a')]
const DRAIN_MS = 120_000
const STEP_MS = 100
/** A topic whose leader alone may have an event, and which another replica may lead without it. */
const CARELESS = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }

/** A queue with a cursor. Its topic is at times deleted and made again, or cut by an unclean election. */
export class SubscribedQueue extends QueueLayer {
  /** By the value of each event that has begun, which no other has. */
  readonly #jobIds = new Map<string, string>()
  readonly #valuesByRunId = new Map<string, string>()
  /** By position, the partition in which an event has last begun there. */
  readonly #partitions = new Map<string, string>()
  #written = 0

  protected configs(): Record<string, Record<string, string>> {
    // No job dies of locks that have never reached a worker.
    return { [QUEUE]: { 'share.delivery.count.limit': '100', 'dmq.share.fair': 'true' } }
  }

  protected begin(): void {
    const producer = this.newProducer()
    this.loop('sending', 200, () => {
      const values = Array.from({ length: this.chance.between(1, 5) }, () => `${QUEUE}${this.#written++}`)
      return write(
        producer,
        PLACE,
        values.map(value => ({
          key: KEYS[value.charCodeAt(value.length - 1) % KEYS.length]!,
          value: Buffer.from(value),
        })),
      )
    })
    this.loop('sending', 2_000, () => (this.chance.happens(0.3) ? this.#recreate() : this.#cut()))
    this.loop('sending', 500, () => this.#countParked())
    this.loop('working', 10, client => this.#work(client))
  }

  async #countParked(): Promise<void> {
    const view = await this.calls.askOnce<QueueView>('GET', `queues/${QUEUE}`)
    if (view?.subscription?.parked) this.run.coverage.add('eventsParked')
  }

  async #recreate(): Promise<void> {
    if (!this.isAtPeace && this.#jobIds.size > 0) await this.run.operator.ask('DELETE', `/topics/${QUEUE}`)
    await this.#createIfMissing()
  }

  /** Its leader goes on alone until jobs have begun, and then gives way to a replica that lacks their events. */
  async #cut(): Promise<void> {
    const { operator, world } = this.run
    const partition = () => {
      const row = operator.image?.topic(QUEUE)?.rows[0]
      return row === undefined ? undefined : operator.image!.partition(row)
    }
    const until = async (isDone: () => boolean): Promise<void> => {
      for (let left = 100; left > 0 && !this.isAtPeace && !isDone(); left--) await this.sleep(STEP_MS)
    }
    const end = (ids: readonly number[]): void => {
      for (const machine of ids.map(id => world.machine(id)))
        if (machine.process !== null && !this.isAtPeace) world.kill(machine)
    }
    const start = (ids: readonly number[]): void => {
      for (const machine of ids.map(id => world.machine(id)))
        if (machine.process === null && !this.isAtPeace) world.start(machine)
    }
    if (this.isAtPeace) return
    await operator.ask('PATCH', `/topics/${QUEUE}`, { config: CARELESS })
    const { leader = null, replicas = [] } = partition() ?? {}
    if (leader === null) return
    const followers = replicas.filter(id => id !== leader)
    const row = operator.image!.topic(queueLogNameOf(QUEUE))!.rows[0]!
    // With fewer than two of its replicas the queue could store no job.
    if (operator.image!.partition(row).replicas.filter(id => followers.includes(id)).length > 1) return
    end(followers)
    const unseen = this.#written
    await until(() => this.#jobIds.has(`${QUEUE}${unseen}`) || this.#jobIds.has(`${QUEUE}${unseen + 10}`))
    end([leader])
    start(followers)
    await until(() => followers.includes(partition()?.leader ?? -1))
    start([leader])
  }

  async #createIfMissing(): Promise<void> {
    const body = {
      topicName: QUEUE,
      numPartitions: 1,
      replicationFactor: 2,
      config: CARELESS,
    }
    await this.run.operator.ask('POST', '/topics', body)
  }

  async #work({ id: worker }: Client): Promise<void> {
    const asked = { worker, max: 10, waitMs: 1_000, requestId: this.chance.uuid() }
    const answer = await this.calls.askOnce<{ records: ReceivedJob[] }>(
      'POST',
      `queues/${QUEUE}/receive`,
      asked,
    )
    const records = answer?.records ?? []
    for (const job of records) this.#began(job)
    if (records.length > 0)
      await this.calls.askOnce('POST', `queues/${QUEUE}/acknowledge`, {
        accept: records.map(({ receipt }) => receipt),
      })
    else await this.sleep(100)
  }

  #began({ value, headers, status }: ReceivedJob): void {
    const event = `${value}`
    const runId = `${headers.findLast(({ name }) => name === SCHEDULE_HEADERS.runId)!.value}`
    const { id } = status!
    const partition = this.truth.keyOf(PLACE)
    const isSecond = (this.#jobIds.get(event) ?? id) !== id
    // A second unclean election may bring back what the first has cut.
    if (isSecond && !this.run.recordInvariants.excusesLog('Q32', partition))
      violated('Q32', `${event} has become the jobs ${this.#jobIds.get(event)} and ${id}`)
    if ((this.#valuesByRunId.get(runId) ?? event) !== event)
      violated('Q32', `${this.#valuesByRunId.get(runId)} and ${event} have the run id ${runId}`)
    this.#jobIds.set(event, id)
    this.#valuesByRunId.set(runId, event)
    const [position, generation] = runId.split('@') as [string, string?]
    const isCut = this.#partitions.get(position) === partition
    this.#partitions.set(position, partition)
    this.run.coverage.add(
      generation === undefined ? 'eventsRun' : isCut ? 'eventsBehindCuts' : 'eventsOfNewTopics',
    )
  }

  protected async drain(): Promise<void> {
    const { timeline, operator } = this.run
    for (const end = timeline.now + DRAIN_MS; ; await this.sleep(200)) {
      await this.#createIfMissing()
      if (operator.image?.topic(QUEUE) === undefined) continue
      const committed = this.run.recordInvariants.lastKnownOf(this.truth.keyOf(PLACE))
      const owed = committed.find(({ record }) => !this.#jobIds.has(`${record.value}`))
      if (owed === undefined) return
      if (timeline.now > end)
        violated('Q32', `not within ${DRAIN_MS} ms of peace: ${owed.record.value} has not begun`)
    }
  }
}
