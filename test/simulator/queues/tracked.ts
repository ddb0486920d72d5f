import { SCHEDULE_HEADERS } from '../../../src/shared/protocol/kafka/scheduled-record.ts'
import { NO_PARTITION } from '../../../src/shared/protocol/rest/job-limits.ts'
import type { AcknowledgeAnswer, ReceivedJob } from '../../../src/shared/protocol/rest/job-schemas.ts'
import type { JobStatus } from '../../../src/shared/protocol/rest/status-schemas.ts'
import type { EventsAnswer, ReadAnswer } from '../../../src/shared/protocol/rest/tracked-read-schemas.ts'
import type { Change, ChangeResult } from '../../../src/shared/protocol/rest/tracked-schemas.ts'
import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import { TrackedInvariants } from '../invariants/tracked.ts'
import { violated } from '../invariants/violation.ts'
import { Direct } from './direct.ts'
import { TRACKED, TRACKED_LETTERS } from './plan.ts'
import { type Client, QueueCalls } from './queue-calls.ts'
import type { QueuesRun } from './run.ts'
import { REPEAT, TrackedOperator } from './tracked-operator.ts'

const WORKERS = 3
const LOCK_MS = 2_000
/** Faults leave few moments in which a job gets anywhere. So after them all go on for this long, and much faster. */
const BUSY_MS = 4_000
const DRAIN_MS = 240_000
/** Longer than the moment in which the window of priorities counts begins. */
const QUIET_MS = 400

export const TRACKED_CONFIG = {
  'share.auto.offset.reset': 'earliest',
  'share.delivery.count.limit': '1000',
  'share.record.lock.duration.ms': `${LOCK_MS}`,
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': '300',
  'errors.deadletterqueue.topic.name': TRACKED_LETTERS,
  'errors.deadletterqueue.copy.record.enable': 'true',
}

/** True for a run of the repeating job. */
function isRun(status: JobStatus | undefined): boolean {
  return status?.id.startsWith(REPEAT) ?? true
}

/** Senders, workers, readers and an operator of tracked jobs, under all faults. Each repeats a request until it is answered. */
export class Tracked {
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #calls: QueueCalls
  readonly #judge: TrackedInvariants
  readonly #operator: TrackedOperator
  /** Null: the queue is never direct in this run. */
  readonly #direct: Direct | null
  #cursor = '0'
  #sending: Promise<unknown> = Promise.resolve()
  #working: Promise<unknown> = Promise.resolve()
  #phase: 'faults' | 'busy' | 'draining' | 'drained' = 'faults'

  constructor(run: QueuesRun, chance: Chance) {
    this.#run = run
    this.#chance = chance
    this.#calls = new QueueCalls(run, chance, run)
    this.#judge = new TrackedInvariants(() => run.timeline.now)
    this.#direct = run.queuePlan.direct === 'never' ? null : new Direct(run, chance.fork(), LOCK_MS)
    this.#operator = new TrackedOperator(run, chance.fork(), this.#judge, this.#direct?.judge)
  }

  get #isEnding(): boolean {
    return this.#phase === 'draining' || this.#phase === 'drained'
  }

  async work(): Promise<void> {
    const run = this.#run
    await run.queueOperator.setStates(TRACKED, () => [])
    const act = (): Promise<void> => this.#operator.act()
    const direct = this.#direct
    const ofDirect =
      direct === null
        ? []
        : [() => direct.switchIfDue(), () => direct.writeRecords(), () => direct.holdUpLetters()]
    const steps = [this.#send, this.#send, act, act, act, this.#look, ...ofDirect].map(async step => {
      for (
        const client = { id: this.#chance.uuid(), request: 0 };
        !this.#isEnding;
        await run.sleep(this.#chance.exponential(this.#phase === 'busy' ? 250 : 700))
      )
        if (!run.isAtPeace || this.#phase === 'busy') await step.call(this, client)
    })
    const loops = [...Array(WORKERS).fill(this.#runJobs), this.#follow].map(
      async (step: (name: string) => Promise<unknown>) => {
        for (const name = this.#chance.uuid(); this.#phase !== 'drained';) await step.call(this, name)
      },
    )
    this.#sending = Promise.all(steps)
    this.#working = Promise.all(loops)
    await Promise.all([this.#sending, this.#working])
  }

  #send(client: Client): Promise<void> {
    const chance = this.#chance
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
      const attempts = this.#chance.between(1, 3)
      this.#judge.sending(id, { priority: job.priority, isDelayed: job.delayMs > 0, attemptsMax: attempts })
      return { id, value: id, attempts, ...job }
    })
    for (let open = adds; open.length > 0; await this.#run.sleep(open.length === 0 ? 0 : 500)) {
      const results = await this.#change(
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

  async #look(): Promise<void> {
    const id = this.#operator.recentId()
    const askedAt = this.#run.timeline.now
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
    await this.#run.sleep(this.#chance.exponential(100))
    return events.length
  }

  async #receive(worker: string, max: number, waitMs: number): Promise<ReceivedJob[]> {
    const askedAt = this.#run.timeline.now
    const { records } = await this.#ask<{ records: ReceivedJob[] }>('receive', {
      worker,
      max,
      waitMs,
      requestId: this.#chance.uuid(),
    })
    const direct = this.#direct?.judge
    for (const { status, headers, value, partition, offset } of records) {
      if (status !== undefined) direct?.locked(status, askedAt)
      if (partition === NO_PARTITION) this.#run.coverage.add('directLocks')
      excused('attempt-without-status', status === undefined, `${value} ${partition}/${offset}`)
      if (direct?.isRecord(value)) {
        direct.recordBegan(value, status, askedAt)
        continue
      }
      const header = (name: string): string => `${headers.findLast(one => one.name === name)?.value}`
      const [runId, dueAt] = [header(SCHEDULE_HEADERS.runId), header(SCHEDULE_HEADERS.dueAt)]
      if (status === undefined) continue
      this.#judge.keyed(`${status.id} added at ${status.addedAt}`, runId, dueAt)
      if (!isRun(status)) this.#judge.began(status, askedAt)
      else {
        this.#judge.runBegan(Number(dueAt), askedAt)
        if (status.attempts > 0) this.#run.coverage.add('trackedRunsRetried')
      }
    }
    return records
  }

  async #runJobs(worker: string): Promise<void> {
    const run = this.#run
    const chance = this.#chance
    for (const job of await this.#receive(worker, chance.pick([1, 3]), chance.pick([200, 700]))) {
      const how = this.#isEnding
        ? 'completes'
        : chance.pick([
            'completes',
            'completes',
            'completes',
            'completes',
            'fails',
            'fails',
            'rejects',
            'isLate',
            'crashes',
          ])
      await run.sleep(
        how === 'isLate'
          ? LOCK_MS + chance.exponential(LOCK_MS)
          : chance.exponential(this.#isEnding ? 10 : 40),
      )
      if (job.status !== undefined && how !== 'crashes') this.#direct?.judge.ending(job.status)
      const failure = [{ receipt: job.receipt, reason: 'no good' }]
      // Its retry comes when the next run is due.
      if (isRun(job.status) && !this.#isEnding && chance.happens(0.5)) {
        if (job.status !== undefined) this.#direct?.judge.ending(job.status)
        await this.#ask('acknowledge', { release: [{ ...failure[0], delayMs: 1_500 }] })
      } else if (how === 'fails' || how === 'rejects')
        await this.#ask(
          'acknowledge',
          how === 'fails' || isRun(job.status) ? { release: failure } : { reject: failure },
        )
      else if (how !== 'crashes') await this.#complete(job)
    }
  }

  async #complete({ receipt, status, value }: ReceivedJob): Promise<void> {
    if (isRun(status)) return void (await this.#ask('acknowledge', { accept: [receipt] }))
    if (this.#direct?.judge.isRecord(value)) return this.#completeRecord(value, receipt, status!)
    const result = `${status!.id} by lock ${status!.lock}`
    this.#judge.completing(status!.id, result)
    const { lost } = await this.#ask<AcknowledgeAnswer>('acknowledge', { complete: [{ receipt, result }] })
    if (lost.length === 0) this.#judge.completed(status!.id, result)
    this.#run.coverage.add(lost.length === 0 ? 'resultsStored' : 'lateResultsRefused')
  }

  /** Most jobs of a direct lock are not kept, so that only the cursor knows that their records have run. */
  async #completeRecord(value: string, receipt: string, { id, lock, position }: JobStatus): Promise<void> {
    const isDirect = position?.partition === NO_PARTITION
    const end = { id, lock: lock!, outcome: 'completed', keep: { count: 0 } } as const
    const isConfirmed =
      isDirect && this.#chance.happens(0.8)
        ? (await this.#change({ id: this.#chance.uuid(), request: 0 }, [{ end }]))[0]!.error === undefined
        : (await this.#ask<AcknowledgeAnswer>('acknowledge', { accept: [receipt] })).lost.length === 0
    if (!isConfirmed) return
    this.#direct!.judge.recordCompleted(value)
    if (isDirect) this.#run.coverage.add('recordsTakenIn')
  }

  /** After the last fault: each job comes to an end, of which its events tell, and an idle queue keeps the order of priorities. */
  async drain(): Promise<void> {
    const { timeline, truth } = this.#run
    const direct = this.#direct
    this.#phase = 'busy'
    await this.#run.sleep(BUSY_MS)
    this.#phase = 'draining'
    await this.#sending
    await this.#operator.finish()
    for (const end = timeline.now + DRAIN_MS; ; await this.#run.sleep(500)) {
      // Each time, since a request that refuses them may come late.
      await direct?.admitLetters(true)
      const { counts } = await this.#ask<ReadAnswer>('tracked/read', {})
      const missing =
        counts.delayed + counts.prioritized + counts.waiting + counts.active > 0
          ? (['Q6', `tracked jobs are ${JSON.stringify(counts)}`] as const)
          : direct?.judge.missing(id => (this.#judge.jobs.has(id) ? id : direct.valueOfJob(id)))
      if (missing == null) break
      if (timeline.now > end) violated(missing[0], `not within ${DRAIN_MS} ms of peace: ${missing[1]}`)
    }
    if ((direct?.judge.deathCount ?? 0) > 0) this.#run.coverage.add('directDeaths')
    this.#phase = 'drained'
    await this.#working
    // Partitions are served side by side, so a queue keeps an order only if it has one.
    const isOrdered = this.#run.queuePlan.trackedPartitions === 1
    if (isOrdered || direct?.isDirect) await this.#runByPriority()
    while ((await this.#follow()) > 0);
    for (const ids = [...this.#judge.jobs.keys()]; ids.length > 0;) {
      const page = ids.splice(0, 500)
      const { jobs } = await this.#ask<ReadAnswer>('tracked/read', { ids: page })
      for (const [i, id] of page.entries()) {
        this.#judge.read(id, jobs[i]!, timeline.now)
        this.#judge.checkEnd(id, jobs[i]!)
      }
    }
    if (!isOrdered) return
    const ids = truth.committed({ topic: TRACKED, partition: 0 }).map(({ record }) => record.value)
    this.#judge.checkOrder(ids, id => direct?.judge.wasLockedDirectly(id) === true)
  }

  async #runByPriority(): Promise<void> {
    const client = { id: this.#chance.uuid(), request: 0 }
    const priorities = [5, 4, 4, 2, 1]
    for (const priority of priorities) {
      await this.#run.sleep(QUIET_MS)
      await this.#add(client, [{ priority, delayMs: 0 }])
    }
    await this.#run.sleep(QUIET_MS)
    const ran: number[] = []
    while (ran.length < priorities.length)
      for (const job of await this.#receive(client.id, 1, 700)) {
        if (isRun(job.status) || this.#direct?.judge.isRecord(job.value)) {
          await this.#complete(job)
          continue
        }
        if (job.status!.priority < (ran.at(-1) ?? 0))
          violated('Q16', `in an idle queue, priority ${job.status!.priority} runs after ${ran}`)
        ran.push(job.status!.priority)
        await this.#complete(job)
      }
    this.#run.coverage.add('prioritiesKept')
  }

  #change(client: Client, changes: Change[]): Promise<ChangeResult[]> {
    return this.#calls.change(TRACKED, client, changes)
  }

  #ask<Body>(path: string, asked: object): Promise<Body> {
    return this.#calls.ask(TRACKED, path, asked)
  }
}
