import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { EventsAnswer, ReadAnswer } from 'dmq-wire/rest/job-read-schemas'
import type { AcknowledgeAnswer, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { KafkaClient } from '../clients/kafka-client.ts'
import { JobLogInvariants } from '../invariants/job-log.ts'
import { StatusInvariants } from '../invariants/statuses.ts'
import { violated } from '../invariants/violation.ts'
import { type Config, DEAD_LETTER_TOPIC } from './create-queue.ts'
import { LETTERS, QUEUE, QueueOperator, REPEAT } from './operator.ts'
import { type Client, headerOf } from './queue-calls.ts'
import { LOCK_MS, QueueLayer } from './queue-layer.ts'
import { write } from './senders.ts'
import { QueueSkew } from './skew.ts'

const WORKERS = 3
const ENDS = ['fails', 'fails', 'rejects', 'isLate', 'crashes', ...Array<string>(4).fill('completes')]

/** True for a run of the repeating job. */
const isRun = ({ value }: ReceivedJob): boolean => value === REPEAT

/** A queue whose jobs have priorities, delays, results and events, and get all commands of an operator. Its topic gets records too. */
export class SentJobs extends QueueLayer {
  #partitions = 1
  #judge!: StatusInvariants
  #log!: JobLogInvariants
  #operator!: QueueOperator
  #skew!: QueueSkew
  #cursor = '0'

  override plan(plan: BrokerPlan, chance: Chance): BrokerPlan {
    this.#partitions = chance.pick([1, 2, 6])
    return super.plan(plan, chance)
  }

  protected override get topic() {
    return { partitions: this.#partitions }
  }

  protected configs(): Record<string, Config> {
    return { [QUEUE]: { 'share.delivery.count.limit': '1000', [DEAD_LETTER_TOPIC]: LETTERS } }
  }

  protected begin(): void {
    const { run, truth, chance } = this
    const now = (): number => run.timeline.now
    this.#skew = new QueueSkew(run)
    this.#judge = new StatusInvariants(now)
    this.#log = new JobLogInvariants({
      now,
      lockMs: () => LOCK_MS - this.#skew.ms,
      schedule: () => truth.committed({ topic: queueLogNameOf(QUEUE), partition: 0 }),
      letters: () => truth.committed({ topic: LETTERS, partition: 0 }),
    })
    this.#operator = new QueueOperator(run, chance.fork(), this.calls, this.#judge, this.#log)
    const producer = this.newProducer()
    for (let i = 0; i < 2; i++) this.loop('sending', 500, client => this.#send(client))
    for (let i = 0; i < 3; i++) this.loop('sending', 500, () => this.#operator.act())
    this.loop('sending', 500, () => this.#look())
    this.loop('sending', 500, () => this.#publish(producer))
    // While their topic refuses them, dead letters stay due through changes of the leader.
    this.loop('sending', 700, () => this.#operator.admitLetters(chance.happens(0.7)))
    for (let i = 0; i < WORKERS; i++) this.loop('working', 0, client => this.#work(client))
    this.loop('working', 100, () => this.#follow())
  }

  #send(client: Client): Promise<void> {
    const { chance } = this
    const jobs = Array.from({ length: chance.pick([1, 1, 4]) }, () => ({
      priority: chance.pick([0, 0, 1, 2, 3]),
      delayMs: chance.pick([0, 0, 0, 600]),
    }))
    return this.#add(client, jobs)
  }

  async #add(
    client: Client,
    jobs: readonly { readonly priority: number; readonly delayMs: number }[],
  ): Promise<void> {
    const adds = jobs.map(job => {
      const id = `t${this.#judge.jobs.size}`
      const attempts = this.chance.between(1, 3)
      this.#judge.sending(id, { ...job, attemptsMax: attempts })
      return { id, value: id, attempts, ...job }
    })
    for (let open = adds; open.length > 0; await this.sleep(open.length === 0 ? 0 : 500)) {
      const results = await this.calls.change(
        QUEUE,
        client,
        open.map(add => ({ add })),
      )
      if (results.some(({ duplicateOf }) => duplicateOf))
        violated('Q15', `a repeated send is called a duplicate: ${JSON.stringify(results)}`)
      for (const { id } of results) if (id !== undefined) this.#judge.added(id)
      // A disk may be full.
      open = open.filter((_, i) => results[i]?.id === undefined)
    }
  }

  /** Asks once, so that no two records have one value. */
  async #publish(producer: KafkaClient): Promise<void> {
    const values = Array.from({ length: this.chance.between(1, 3) }, () => this.#log.writing())
    const partition = this.chance.between(0, this.#partitions - 1)
    const records = values.map(value => ({ key: null, value: Buffer.from(value) }))
    if (await write(producer, { topic: QUEUE, partition }, records))
      for (const value of values) this.#log.written(value)
  }

  async #look(): Promise<void> {
    const id = this.#operator.recentId()
    const askedAt = this.run.timeline.now
    if (id !== undefined)
      this.#judge.read(id, (await this.#ask<ReadAnswer>('tracked/read', { ids: [id] })).jobs[0]!, askedAt)
  }

  async #follow(): Promise<number> {
    const { events, next, hasGap } = await this.#ask<EventsAnswer>('tracked/events', {
      after: this.#cursor,
      waitMs: 1_000,
    })
    if (hasGap) violated('Q17', `a reader that keeps up is told of a gap after ${this.#cursor}`)
    for (const event of events) this.#judge.heard(event)
    this.#cursor = next
    return events.length
  }

  async #receive(worker: string, max: number, waitMs: number): Promise<ReceivedJob[]> {
    const askedAt = this.run.timeline.now
    const asked = { worker, max, waitMs, requestId: this.chance.uuid() }
    const { records } = await this.#ask<{ records: ReceivedJob[] }>('receive', asked)
    for (const job of records) {
      const status = job.status!
      this.#log.locked(status, askedAt)
      if (this.#log.isRecord(job.value)) {
        this.#log.recordBegan(job.value, status, askedAt)
        continue
      }
      const [runId, dueAt] = [headerOf(job, SCHEDULE_HEADERS.runId), headerOf(job, SCHEDULE_HEADERS.dueAt)]
      this.#judge.keyed(`${status.id} added at ${status.addedAt}`, runId, dueAt)
      if (!isRun(job)) this.#judge.began(status, askedAt, this.#skew.ms)
      else {
        this.#judge.runBegan(Number(dueAt), askedAt)
        if (status.attempts > 0) this.run.coverage.add('runsRetried')
      }
    }
    return records
  }

  async #work({ id: worker }: Client): Promise<void> {
    const { chance } = this
    for (const job of await this.#receive(worker, chance.pick([1, 3]), chance.pick([200, 700]))) {
      const isEnding = this.phase === 'draining' || this.phase === 'drained'
      const how = isEnding ? 'completes' : chance.pick(ENDS)
      await this.sleep(
        how === 'isLate' ? LOCK_MS + chance.exponential(LOCK_MS) : chance.exponential(isEnding ? 10 : 40),
      )
      if (how === 'crashes') continue
      this.#log.ending(job.status!)
      const failure = { receipt: job.receipt, reason: 'no good' }
      // Its retry comes when the next run is due.
      if (isRun(job) && !isEnding && chance.happens(0.5))
        await this.#ask('acknowledge', { release: [{ ...failure, delayMs: 1_500 }] })
      else if (how === 'fails' || how === 'rejects')
        await this.#ask(
          'acknowledge',
          how === 'fails' || isRun(job) ? { release: [failure] } : { reject: [failure] },
        )
      else await this.#complete(job)
    }
  }

  async #complete(job: ReceivedJob): Promise<void> {
    const { receipt, status, value } = job
    if (isRun(job)) return void (await this.#ask('acknowledge', { accept: [receipt] }))
    if (this.#log.isRecord(value)) return this.#completeRecord(value, receipt, status!)
    const result = `${status!.id} by lock ${status!.lock}`
    this.#judge.completing(status!.id, result)
    const { lost } = await this.#ask<AcknowledgeAnswer>('acknowledge', { complete: [{ receipt, result }] })
    if (lost.length === 0) this.#judge.completed(status!.id, result)
    this.run.coverage.add(lost.length === 0 ? 'resultsStored' : 'lateResultsRefused')
  }

  /** Most of these jobs are not kept, so that only the cursor knows that their records have run. */
  async #completeRecord(value: string, receipt: string, { id, lock }: JobStatus): Promise<void> {
    const end = { id, lock: lock!, outcome: 'completed', keep: { count: 0 } } as const
    const client = { id: this.chance.uuid(), request: 0 }
    const isConfirmed = this.chance.happens(0.8)
      ? (await this.calls.change(QUEUE, client, [{ end }]))[0]!.error === undefined
      : (await this.#ask<AcknowledgeAnswer>('acknowledge', { accept: [receipt] })).lost.length === 0
    if (!isConfirmed) return
    this.#log.recordCompleted(value)
    this.run.coverage.add('recordsTakenIn')
  }

  /** Each job comes to an end, and each death gets its letter. */
  protected async drain(): Promise<void> {
    await this.untilNothingIsMissing(async () => {
      // Each time, since a request without a response may come late.
      await this.#operator.stopRepeating()
      await this.#operator.admitLetters(true)
      const { counts } = await this.#ask<ReadAnswer>('tracked/read', {})
      return counts.delayed + counts.prioritized + counts.waiting + counts.active > 0
        ? ['Q6', `the jobs of ${QUEUE} are ${JSON.stringify(counts)}`]
        : this.#log.missing(id => (this.#judge.jobs.has(id) ? id : this.#valueOfRecord(id)))
    })
    if (this.#log.deathCount > 0) this.run.coverage.add('deathsCopied')
  }

  /** Returns the value of the record that has this id as a job. */
  #valueOfRecord(id: string): string | undefined {
    const [, partition, offset] = /^(\d+)-(\d+)$/.exec(id) ?? []
    if (offset === undefined) return undefined
    return this.truth.committed({ topic: QUEUE, partition: Number(partition) })[Number(offset)]!.record.value
  }

  /** The events tell of each job's end, and the jobs have begun in the order of their priorities. */
  protected override async atRest(): Promise<void> {
    await this.#runByPriority()
    while ((await this.#follow()) > 0);
    for (const ids = [...this.#judge.jobs.keys()]; ids.length > 0;) {
      const page = ids.splice(0, 500)
      const { jobs } = await this.#ask<ReadAnswer>('tracked/read', { ids: page })
      for (const [i, id] of page.entries()) {
        this.#judge.read(id, jobs[i]!, this.run.timeline.now)
        this.#judge.checkEnd(id, jobs[i]!)
      }
    }
    this.#judge.checkOrder()
  }

  async #runByPriority(): Promise<void> {
    const client = { id: this.chance.uuid(), request: 0 }
    const priorities = [5, 4, 4, 2, 1]
    const firstId = this.#judge.jobs.size
    for (const priority of priorities) await this.#add(client, [{ priority, delayMs: 0 }])
    const own = priorities.map((_, i) => `t${firstId + i}`)
    const ran: number[] = []
    while (ran.length < priorities.length)
      for (const job of await this.#receive(client.id, 1, 700)) {
        const { id, priority } = job.status!
        if (own.includes(id)) {
          if (priority < (ran.at(-1) ?? 0))
            violated('Q16', `in an idle queue, priority ${priority} runs after ${ran}`)
          ran.push(priority)
        }
        this.#log.ending(job.status!)
        await this.#complete(job)
      }
    this.run.coverage.add('prioritiesKept')
  }

  #ask<Body>(path: string, asked: object): Promise<Body> {
    return this.calls.ask(QUEUE, path, asked)
  }
}
