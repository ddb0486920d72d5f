import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { unwrap } from 'dmq-wire/base/result'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { idRuleOf } from 'dmq-wire/rest/id-rule'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { ChangedJob, JobPage } from 'dmq-wire/rest/one-job-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { RepeatList, UniqueResult } from 'dmq-wire/rest/schedule-schemas'
import { epochAt, type KafkaClient } from '../clients/kafka-client.ts'
import { type Attempt, ControlInvariants } from '../invariants/controls.ts'
import { LimitInvariants, limitConfigOf } from '../invariants/limits.ts'
import { violated } from '../invariants/violation.ts'
import type { Config } from './create-queue.ts'
import { type Client, headerOf } from './queue-calls.ts'
import { QueueLayer } from './queue-layer.ts'
import { write } from './senders.ts'
import { QueueSkew, skewMsOf, withSkew } from './skew.ts'

const QUEUE = 'limited'
const SCHEDULE = queueLogNameOf(QUEUE)
const PLACE = { topic: QUEUE, partition: 0 }

const RULES = { perSecond: 10, burst: 3, runningMax: 3, runningPerKey: 2, everyMs: 2_000, windowMs: 3_000 }
const LOCK_MS = 4_000
const HOUR_MS = 3_600_000
const TIMEOUT_MS = 8_000
/** A slower response may have met a repeat between two nodes, whose original can still take effect. */
const PROMPT_MS = 200
const REPEATS = { overlapping: 'allow', alone: 'skip' } as const

/** A queue with limits, with unique and repeating jobs, and with an operator who removes and retries single ones. */
export class Controls extends QueueLayer {
  #judge!: ControlInvariants
  #limits!: LimitInvariants
  #skew!: QueueSkew
  #values = 0

  protected configs(): Record<string, Config> {
    const own = { 'share.delivery.count.limit': '1000', 'share.record.lock.duration.ms': `${LOCK_MS}` }
    return { [QUEUE]: { ...own, ...limitConfigOf(RULES) } }
  }

  protected begin(): void {
    this.#skew = new QueueSkew(this.run)
    this.#judge = new ControlInvariants({ ...RULES, skewMs: skewMsOf(this.run) })
    this.#limits = new LimitInvariants(withSkew(RULES, this.#skew))
    const producer = this.newProducer()
    this.loop('sending', 600, () => this.#publish(producer))
    this.loop('sending', 600, client =>
      this.chance.happens(0.5) ? this.#sendUnique() : this.#addUnique(client),
    )
    this.loop('sending', 600, () => this.#declare())
    this.loop('sending', 600, () => this.#remove())
    for (let i = 0; i < 3; i++) this.loop('working', 0, client => this.#work(client))
  }

  get #now(): number {
    return epochAt(this.run.timeline.now)
  }

  async #publish(producer: KafkaClient): Promise<void> {
    const records = Array.from({ length: this.chance.pick([1, 1, 1, 8]) }, () => ({
      key: Buffer.from(`k${this.chance.between(1, 2)}`),
      value: Buffer.from(`event ${++this.#values}`),
    }))
    await write(producer, PLACE, records)
  }

  #drawUnique() {
    const { chance } = this
    return Array.from({ length: chance.between(1, 3) }, () => {
      const isWindow = chance.happens(0.4)
      const id = `${isWindow ? 'window' : 'once'}-${chance.between(1, 2)}`
      return {
        id,
        unique: isWindow ? `${RULES.windowMs}ms` : 'untilDone',
        value: `unique ${id} ${++this.#values}`,
        delayMs: chance.pick([0, 0, 500]),
      }
    })
  }

  /** By the route for unique jobs, and only once. */
  async #sendUnique(): Promise<void> {
    const jobs = this.#drawUnique().map(job => ({ ...job, sendId: this.chance.uuid() }))
    const askedAt = this.#now
    const answer = await this.#ask<{ results: UniqueResult[] }>('POST', `schedules/${SCHEDULE}/unique`, {
      jobs,
    })
    for (const [i, result] of answer?.results.entries() ?? [])
      if (!('error' in result))
        this.#sent(jobs[i]!.value, result.isDuplicate, this.#now - askedAt <= PROMPT_MS)
  }

  /** As the libraries do. Their requests are numbered, so each response is final. */
  async #addUnique(client: Client): Promise<void> {
    const jobs = this.#drawUnique()
    const changes = jobs.map(({ unique, ...job }) => ({
      add: { ...job, ...unwrap(idRuleOf({ id: job.id, unique })) },
    }))
    for (const [i, { error, duplicateOf }] of (await this.calls.change(QUEUE, client, changes)).entries())
      if (error === undefined) this.#sent(jobs[i]!.value, duplicateOf !== undefined, true)
  }

  #sent(value: string, isDuplicate: boolean, isFinal: boolean): void {
    this.#judge.sent(value, isDuplicate ? (isFinal ? 'duplicate' : 'slowDuplicate') : 'stored')
    if (isDuplicate && isFinal) this.run.coverage.add('duplicatesDropped')
  }

  /** As processes do at their starts, some of them with a new value. */
  async #declare(): Promise<void> {
    const path = `schedules/${SCHEDULE}/repeats`
    const [name, overlap] = this.chance.pick(Object.entries(REPEATS))
    await this.#ask('PUT', path, {
      name,
      overlap,
      every: RULES.everyMs,
      value: `repeat ${name} ${this.chance.pick([1, 1, 1, 2])}`,
    })
    for (const { name, nextRuns, skipped } of (await this.#ask<RepeatList>('GET', path))?.repeats ?? []) {
      if (name === 'overlapping') this.#judge.promised(nextRuns[0]!, this.#now)
      else if (skipped > 0) this.run.coverage.add('runsSkipped')
    }
  }

  async #remove(): Promise<void> {
    const offset = this.truth.committed(PLACE).length - this.chance.between(1, 8)
    if (offset < 0) return
    const runId = `0-${offset}`
    const changed = await this.#ask<ChangedJob>('POST', `queues/${QUEUE}/remove`, { runId })
    if (changed === null) return
    this.#judge.removed(runId, this.#now)
    if (changed.isChanged) this.run.coverage.add('jobsRemoved')
  }

  async #work({ id: worker }: Client): Promise<void> {
    const { run, chance } = this
    const askedAt = this.#now
    const asked = { worker, max: chance.pick([1, 4]), waitMs: chance.pick([0, 200, 700]) }
    const { records = [] } =
      (await this.#ask<{ records: ReceivedJob[] }>('POST', `queues/${QUEUE}/receive`, asked)) ?? {}
    const held = records.map(job => ({ job, attempt: this.#attemptOf(job, askedAt) }))
    for (const { attempt } of held) {
      this.#judge.began(attempt)
      this.#limits.began(askedAt, this.#now)
      if (attempt.value.startsWith('repeat')) run.coverage.add('runsRepeated')
    }
    await this.sleep(chance.exponential(this.phase === 'draining' ? 20 : 150))
    for (const { job, attempt } of held) await this.#end(job, attempt)
  }

  #attemptOf(job: ReceivedJob, askedAt: number): Attempt {
    const value = `${job.value}`
    const [kind, name] = value.split(' ')
    return {
      value,
      id: kind === 'event' ? null : name!,
      runId: headerOf(job, SCHEDULE_HEADERS.runId),
      dueAt: Number(headerOf(job, SCHEDULE_HEADERS.dueAt)),
      addedAt: job.status!.addedAt,
      askedAt,
      gotAt: this.#now,
      acceptedAt: Number.POSITIVE_INFINITY,
    }
  }

  /** Some jobs get a backoff that only an operator's retry ends. */
  async #end({ receipt, key }: ReceivedJob, attempt: Attempt): Promise<void> {
    const { run, chance } = this
    const isAccepted = this.phase === 'draining' || chance.happens(0.7)
    const delayMs = attempt.id === 'once-2' && chance.happens(0.2) ? HOUR_MS : chance.pick([0, 300, 3_000])
    const to = Math.min(this.#now, attempt.askedAt + LOCK_MS - this.#skew.ms)
    if (this.#limits.held({ name: attempt.runId, key: `${key ?? ''}`, from: attempt.gotAt, to }))
      run.coverage.add('limitsReached')
    if (isAccepted) attempt.acceptedAt = this.#now
    const holdsQueue = delayMs === 300 && chance.happens(0.3)
    await this.#ask(
      'POST',
      `queues/${QUEUE}/acknowledge`,
      isAccepted ? { accept: [receipt] } : { release: [{ receipt, delayMs, holdsQueue }] },
    )
  }

  /** All that was promised comes, and the queue is drained. */
  protected async drain(): Promise<void> {
    const promisedBefore = this.#now + RULES.everyMs + skewMsOf(this.run)
    await this.untilNothingIsMissing(async () => {
      await this.#retryWaiting()
      const text = this.#judge.missingBefore(promisedBefore)
      return text === null ? null : ['Q9', text]
    })
    await this.untilNothingIsMissing(async () => {
      for (const name of Object.keys(REPEATS))
        await this.#ask('POST', `schedules/${SCHEDULE}/repeats/stop`, { name })
      await this.#retryWaiting()
      const view = await this.#ask<QueueView>('GET', `queues/${QUEUE}`)
      const isEmpty =
        view?.isComplete && view.lag === 0 && view.phases.scheduled === 0 && view.schedule?.repeating === 0
      return isEmpty ? null : ['Q11', `the queue ${QUEUE} is ${JSON.stringify(view)}`]
    })
    const values = this.truth.committed({ topic: SCHEDULE, partition: 0 }).map(({ record }) => record.value)
    const offsetOf = (value: string): number =>
      values.includes(value)
        ? values.indexOf(value)
        : violated('Q3', `"${value}" has run, and is not committed`)
    if (this.#judge.checkRuns(offsetOf, this.#skew.lagMs) > 0) this.run.coverage.add('idsFreed')
  }

  async #retryWaiting(): Promise<void> {
    const page = await this.#ask<JobPage>('GET', `queues/${QUEUE}/search?state=retrying`)
    for (const { runId } of page?.jobs ?? [])
      if ((await this.#ask<ChangedJob>('POST', `queues/${QUEUE}/retry`, { runId }))?.isChanged)
        this.run.coverage.add('backoffsEnded')
  }

  /** Null: there is no answer, or a refusal. */
  async #ask<Body>(method: string, path: string, body?: object): Promise<Body | null> {
    const { run, chance } = this
    const { id } = chance.pick(run.world.machines)
    const request = { method, path: `/api/v1/storage/${path}`, ...(body && { body: JSON.stringify(body) }) }
    const answer = await run.records.ask(id, request, TIMEOUT_MS)
    run.trace.note(id, path, () => `${request.body} -> ${JSON.stringify(answer)}`)
    if (answer?.status === 200) return answer.body as Body
    if (answer?.status === 400 || answer?.status === 500)
      violated('Q6', `${path} is refused: ${JSON.stringify(answer.body)}`)
    await this.sleep(chance.exponential(50))
    return null
  }
}
