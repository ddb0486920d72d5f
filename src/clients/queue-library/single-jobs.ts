import type { FindJobQuery, FoundJob } from '../../shared/protocol/rest/one-job-schemas.ts'
import { olderRecordsText } from '../../shared/protocol/rest/queue-counts.ts'
import type { JobView, LetterView } from '../../shared/protocol/rest/queue-schemas.ts'
import { type RestRequest, requestOf } from '../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../shared/protocol/rest/route.ts'
import type { ScheduleView } from '../../shared/protocol/rest/routes/schedules.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { jsonIn, textIn } from './attempt.ts'
import { checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import type { Shared } from './queue.ts'
import type { DeadFilter, JobCounts, JobFilter, JobInfo, TrackedCounts, WhichJob } from './types.ts'

/** A node may search three topics before it responds. */
const SEARCH_MS = 30_000
const PAGE = 500

/** Looks into one queue, and retries and removes its jobs. */
export class SingleJobs<Value> {
  readonly #shared: Shared
  readonly #params: { readonly groupId: string }

  constructor(shared: Shared, queue: string) {
    this.#shared = shared
    this.#params = { groupId: queue }
  }

  async find(which: WhichJob): Promise<JobInfo<Value> | null> {
    const query = positionOf(which)
    const ask = (given: FindJobQuery) =>
      this.#call(requestOf(routes.findJobAtStorage, { params: this.#params, query: given }))
    // A node of 0.5 refuses `first`, and searches on for all jobs with the id.
    const found = await ask('id' in query ? { ...query, first: true } : query).catch(error =>
      error.code === 'INVALID_REQUEST' && 'id' in query ? ask(query) : Promise.reject(error),
    )
    if (found.jobs.length > 0) return infoOf(found.jobs[0]!)
    // A node of 0.5 does not say which of its searches has ended early.
    if (!(found.mayHaveMissed ?? found.searchedBackTo != null)) return null
    throw new QueueError(
      'SEARCH_INCOMPLETE',
      `the queue ${this.#params.groupId} has no job ${shown(which)} since ${new Date(found.searchedBackTo!).toISOString()}. ${olderRecordsText('id' in query ? query.id : undefined)}`,
    )
  }

  async retry(which: WhichJob): Promise<boolean> {
    return (
      await this.#call(requestOf(routes.retryJobAtStorage, { params: this.#params, body: positionOf(which) }))
    ).isChanged
  }

  async remove(which: WhichJob): Promise<boolean> {
    try {
      return (
        await this.#call(
          requestOf(routes.removeJobAtStorage, { params: this.#params, body: positionOf(which) }),
        )
      ).isChanged
    } catch (error) {
      if ((error as QueueError).code === 'UNKNOWN_JOB') return false
      throw error
    }
  }

  async list(state: JobFilter['state'], limit: number, schedule: string): Promise<JobInfo<Value>[]> {
    if (state === 'scheduled') {
      const { jobs } = await this.#call(
        requestOf(routes.showSchedule, { params: { topic: schedule }, query: { limit } }),
      )
      return jobs.map(job => infoOf(scheduledJobOf(job)))
    }
    if (state !== 'dead') {
      const { jobs } = await this.#call(
        requestOf(routes.listJobsAtStorage, { params: this.#params, query: { state, limit } }),
      )
      return jobs.map(job => infoOf(unfinishedJobOf(job)))
    }
    const dead: JobInfo<Value>[] = []
    for await (const job of this.dead({}, limit)) if (dead.push(job) === limit) break
    return dead
  }

  async *dead(filter: DeadFilter, limit = PAGE): AsyncGenerator<JobInfo<Value>> {
    let before: string | undefined
    do {
      const query = { ...filter, newestFirst: true, limit, before }
      const { letters, next } = await this.#call(
        requestOf(routes.listLettersAtStorage, { params: this.#params, query }),
      )
      for (const letter of letters) yield infoOf(deadJobOf(letter))
      before = next ?? undefined
    } while (before !== undefined)
  }

  async counts(): Promise<JobCounts> {
    const view = await this.#call(
      requestOf(routes.describeQueueAtStorage, { params: this.#params }),
      this.#shared.nodes.answerMs,
    )
    const { available, running, waiting, blocked, dying, dead, schedule, isComplete, isPaused } = view
    const { unsent: _, nextDueAt: __, ...tracked } = view.tracked ?? {}
    return {
      available,
      running,
      waiting,
      blocked,
      scheduled: schedule?.count ?? null,
      dead: dead === null ? null : dead + dying,
      isComplete,
      isPaused,
      ...(view.tracked && { tracked: tracked as TrackedCounts }),
    }
  }

  async #call<R extends Route>(request: RestRequest<R>, answerMs = SEARCH_MS): Promise<AnswerOf<R>> {
    this.#shared.requireOpen('send')
    return (await this.#shared.nodes.retry(ask => ask(request), answerMs)).body
  }
}

function positionOf(
  which: WhichJob,
): { readonly id: string } | { readonly partition: number; readonly offset: number } {
  if (typeof which === 'string') return { id: checkedName('the id', which) }
  const { partition, offset, id } = which ?? {}
  if (Number.isInteger(partition) && Number.isInteger(offset))
    return { partition: partition!, offset: offset! }
  if (typeof id === 'string') return { id }
  throw invalid(`the job is ${shown(which)}; expected its id, or { partition, offset }`)
}

function unfinishedJobOf(job: JobView): FoundJob {
  const { id = null, state, partition, offset, worker, runningSince = null, record } = job
  const { deliveryCount: attempts, failure: reason, until } = job
  return {
    id,
    state,
    partition,
    offset,
    attempts,
    worker,
    runningSince,
    reason,
    record,
    dueAt: state === 'running' ? null : until,
    diedAt: null,
  }
}

function scheduledJobOf({
  id,
  dueAt,
  scheduledAt: timestamp,
  ...content
}: ScheduleView['jobs'][number]): FoundJob {
  return {
    id: textIn(id),
    state: 'scheduled',
    partition: null,
    offset: null,
    attempts: 0,
    reason: null,
    diedAt: null,
    record: { ...content, timestamp, isCut: false },
    worker: null,
    runningSince: null,
    dueAt,
  }
}

function deadJobOf({
  id = null,
  job: { partition, offset },
  deliveryCount,
  reason,
  diedAt,
  record,
}: LetterView): FoundJob {
  return {
    id,
    state: 'dead',
    partition,
    offset,
    attempts: deliveryCount,
    reason,
    diedAt,
    record,
    worker: null,
    runningSince: null,
    dueAt: null,
  }
}

function infoOf<Value>({ record, status: _, ...facts }: FoundJob): JobInfo<Value> {
  const info = { ...facts, key: textIn(record?.key ?? null) }
  try {
    return { ...info, value: jsonIn(record?.value ?? null) as Value }
  } catch {
    return { ...info, value: undefined }
  }
}
