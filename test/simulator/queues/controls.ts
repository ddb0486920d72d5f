import { SCHEDULE_HEADERS } from '../../../src/shared/protocol/kafka/scheduled-record.ts'
import type { ReceivedJob } from '../../../src/shared/protocol/rest/job-schemas.ts'
import type { JobList } from '../../../src/shared/protocol/rest/letter-schemas.ts'
import type { ChangedJob } from '../../../src/shared/protocol/rest/one-job-schemas.ts'
import type { QueueView } from '../../../src/shared/protocol/rest/queue-view-schemas.ts'
import type { RepeatList, UniqueResult } from '../../../src/shared/protocol/rest/schedule-schemas.ts'
import type { Chance } from '../../harness/chance.ts'
import { type Attempt, ControlInvariants } from '../invariants/controls.ts'
import { violated } from '../invariants/violation.ts'
import type { QueuesRun } from './run.ts'
import { write } from './senders.ts'

/** A topic, and the queue on it. */
export const LIMITED = 'limited'
export const LIMITED_SCHEDULE = 'limited.scheduled'

const RULES = { perSecond: 10, burst: 3, runningMax: 3, runningPerKey: 2, everyMs: 2_000, windowMs: 3_000 }
const LOCK_MS = 4_000
const HOUR_MS = 3_600_000
const TIMEOUT_MS = 8_000
/** A slower response may have met a repeat between two nodes, whose original can still take effect. */
const PROMPT_MS = 200
const DRAIN_MS = 240_000
const REPEATS = { overlapping: 'allow', alone: 'skip' } as const

export const LIMITED_CONFIG = {
  'share.auto.offset.reset': 'earliest',
  'share.delivery.count.limit': '1000',
  'share.record.lock.duration.ms': `${LOCK_MS}`,
  'dmq.share.rate': `${RULES.perSecond}/s`,
  'dmq.share.rate.burst': `${RULES.burst}`,
  'dmq.share.max.running': `${RULES.runningMax}`,
  'dmq.share.max.running.per.key': `${RULES.runningPerKey}`,
}

/** A queue with limits, with unique and repeating jobs, and with an operator who removes and retries single ones, under all faults. */
export class Controls {
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #judge: ControlInvariants
  #values = 0
  #isOver = false

  constructor(run: QueuesRun, chance: Chance) {
    this.#run = run
    this.#chance = chance
    this.#judge = new ControlInvariants({ ...RULES, skewMs: run.skewMs })
  }

  /** Notes the lag of the schedules' clocks. It may have begun at the last look, and may last until the next one. */
  look(everyMs: number): void {
    const lags = this.#run.world.machines.map(({ process }) => process?.broker?.clusterView.clockAheadMs ?? 0)
    this.#judge.lags.push({ from: this.#now - everyMs, to: this.#now + everyMs, ms: Math.max(...lags) })
  }

  get #now(): number {
    return this.#run.client.epoch
  }

  async work(): Promise<void> {
    await this.#run.queueOperator.setStates(LIMITED, () => [])
    const steps = [this.#sendPlain, this.#sendUnique, this.#declare, this.#remove]
    await Promise.all([
      ...Array.from({ length: 3 }, () => this.#runJobs(this.#chance.uuid())),
      ...steps.map(async step => {
        for (; !this.#run.isAtPeace; await this.#run.sleep(this.#chance.exponential(600)))
          await step.call(this)
      }),
    ])
  }

  async #sendPlain(): Promise<void> {
    const records = Array.from({ length: this.#chance.pick([1, 1, 1, 8]) }, () => ({
      key: Buffer.from(`k${this.#chance.between(1, 2)}`),
      value: Buffer.from(`plain ${++this.#values}`),
    }))
    await write(this.#run.client, { topic: LIMITED, partition: 0 }, records)
  }

  async #sendUnique(): Promise<void> {
    const chance = this.#chance
    const jobs = Array.from({ length: chance.between(1, 3) }, () => {
      const isWindow = chance.happens(0.4)
      const id = `${isWindow ? 'window' : 'once'}-${chance.between(1, 2)}`
      const unique = isWindow ? RULES.windowMs : 'untilDone'
      return {
        id,
        unique,
        value: `unique ${++this.#values}`,
        sendId: chance.uuid(),
        delayMs: chance.pick([0, 0, 500]),
      }
    })
    const askedAt = this.#now
    const answer = await this.#ask<{ results: UniqueResult[] }>(
      'POST',
      `schedules/${LIMITED_SCHEDULE}/unique`,
      { jobs },
    )
    for (const [i, result] of answer?.results.entries() ?? []) {
      if ('error' in result) continue
      const isPrompt = this.#now - askedAt <= PROMPT_MS
      const duplicate = isPrompt ? 'duplicate' : 'slowDuplicate'
      this.#judge.sent(jobs[i]!.value, result.isDuplicate ? duplicate : 'stored')
      if (result.isDuplicate && isPrompt) this.#run.coverage.add('duplicatesDropped')
    }
  }

  /** As processes do at their starts, some of them with a new value. */
  async #declare(): Promise<void> {
    const path = `schedules/${LIMITED_SCHEDULE}/repeats`
    const [name, overlap] = this.#chance.pick(Object.entries(REPEATS))
    await this.#ask('PUT', path, {
      name,
      overlap,
      every: RULES.everyMs,
      value: `repeat ${this.#chance.pick([1, 1, 1, 2])}`,
    })
    for (const { name, nextRuns, skipped } of (await this.#ask<RepeatList>('GET', path))?.repeats ?? []) {
      if (name === 'overlapping') this.#judge.promised(nextRuns[0]!, this.#now)
      else if (skipped > 0) this.#run.coverage.add('runsSkipped')
    }
  }

  async #remove(): Promise<void> {
    const committed = this.#run.truth.committed({ topic: LIMITED, partition: 0 })
    const offset = committed.length - this.#chance.between(1, 8)
    if (committed[offset]?.record.value.startsWith('plain') !== true) return
    const changed = await this.#ask<ChangedJob>('POST', `queues/${LIMITED}/remove`, { partition: 0, offset })
    if (changed === null) return
    this.#judge.removed(offset, this.#now)
    if (changed.isChanged) this.#run.coverage.add('jobsRemoved')
  }

  async #runJobs(worker: string): Promise<void> {
    const [run, chance] = [this.#run, this.#chance]
    while (!this.#isOver) {
      const askedAt = this.#now
      const asked = { worker, max: chance.pick([1, 4]), waitMs: chance.pick([0, 200, 700]) }
      const { records = [] } =
        (await this.#ask<{ records: ReceivedJob[] }>('POST', `queues/${LIMITED}/receive`, asked)) ?? {}
      const held = records.map(job => ({ receipt: job.receipt, attempt: this.#attemptOf(job, askedAt) }))
      for (const { attempt } of held) if (this.#judge.began(attempt)) run.coverage.add('limitsReached')
      await run.sleep(chance.exponential(run.isAtPeace ? 20 : 150))
      for (const { receipt, attempt } of held) await this.#end(receipt, attempt)
    }
  }

  #attemptOf({ offset, key, value, headers, timestamp }: ReceivedJob, askedAt: number): Attempt {
    const header = (name: string): string | null =>
      (headers.find(one => one.name === name)?.value as string | undefined) ?? null
    if (`${value}`.startsWith('repeat')) this.#run.coverage.add('runsRepeated')
    return {
      offset,
      key: key as string | null,
      value: `${value}`,
      id: header(SCHEDULE_HEADERS.id),
      runId: header(SCHEDULE_HEADERS.runId),
      dueAt: Number(header(SCHEDULE_HEADERS.dueAt)),
      writtenAt: timestamp,
      askedAt,
      gotAt: this.#now,
      heldUntil: askedAt + LOCK_MS - this.#run.skewMs,
      acceptedAt: Number.POSITIVE_INFINITY,
    }
  }

  /** Some jobs get a backoff that only an operator's retry ends. */
  async #end(receipt: string, attempt: Attempt): Promise<void> {
    const isAccepted = this.#run.isAtPeace || this.#chance.happens(0.7)
    const delayMs =
      attempt.id === 'once-2' && this.#chance.happens(0.2) ? HOUR_MS : this.#chance.pick([0, 300, 3_000])
    attempt.heldUntil = Number.NEGATIVE_INFINITY
    if (isAccepted) attempt.acceptedAt = this.#now
    const holdsQueue = delayMs === 300 && this.#chance.happens(0.3)
    await this.#ask(
      'POST',
      `queues/${LIMITED}/acknowledge`,
      isAccepted ? { accept: [receipt] } : { release: [{ receipt, delayMs, holdsQueue }] },
    )
  }

  /** After the last fault: all that was promised comes, and the queue is drained. */
  async drain(): Promise<void> {
    const { timeline, coverage } = this.#run
    const [end, promisedBefore] = [timeline.now + DRAIN_MS, this.#now + RULES.everyMs + this.#run.skewMs]
    const waitFor = async (invariant: string, missingOf: () => Promise<string | null>): Promise<void> => {
      for (let missing = await missingOf(); missing !== null; missing = await missingOf()) {
        if (timeline.now > end) violated(invariant, `not within ${DRAIN_MS} ms of peace: ${missing}`)
        await this.#run.sleep(500)
      }
    }
    await waitFor('Q9', async () => {
      await this.#retryWaiting()
      return this.#judge.missingBefore(promisedBefore)
    })
    await waitFor('Q11', async () => {
      for (const name of Object.keys(REPEATS))
        await this.#ask('POST', `schedules/${LIMITED_SCHEDULE}/repeats/stop`, { name })
      await this.#retryWaiting()
      const view = await this.#ask<QueueView>('GET', `queues/${LIMITED}`)
      const isEmpty =
        view?.isComplete && view.lag === 0 && view.schedule?.count === 0 && view.schedule.repeating === 0
      return isEmpty ? null : `the queue ${LIMITED} is ${JSON.stringify(view)}`
    })
    this.#isOver = true
    if (this.#judge.checkRuns() > 0) coverage.add('idsFreed')
  }

  async #retryWaiting(): Promise<void> {
    for (const { offset } of (await this.#ask<JobList>('GET', `queues/${LIMITED}/jobs?state=waiting`))
      ?.jobs ?? [])
      if (
        (await this.#ask<ChangedJob>('POST', `queues/${LIMITED}/retry`, { partition: 0, offset }))?.isChanged
      )
        this.#run.coverage.add('jobsRetried')
  }

  /** Null: there is no answer, or a refusal. */
  async #ask<Body>(method: string, path: string, body?: object): Promise<Body | null> {
    const run = this.#run
    const { id } = this.#chance.pick(run.world.machines)
    const request = { method, path: `/api/v1/storage/${path}`, ...(body && { body: JSON.stringify(body) }) }
    const answer = await run.records.ask(id, request, TIMEOUT_MS)
    run.trace.note(id, path, () => `${request.body} -> ${JSON.stringify(answer)}`)
    if (answer?.status === 200) return answer.body as Body
    if (answer?.status === 400 || answer?.status === 500)
      violated('Q6', `${path} is refused: ${JSON.stringify(answer.body)}`)
    await run.sleep(this.#chance.exponential(50))
    return null
  }
}
