import { phaseCountsOf } from '../../shared/protocol/rest/older-words.ts'
import type { FindJobQuery } from '../../shared/protocol/rest/one-job-schemas.ts'
import { olderRecordsText } from '../../shared/protocol/rest/queue-counts.ts'
import { type RestRequest, requestOf } from '../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { askAboutJobs, infoOf } from './job-info.ts'
import { findFirst } from './older-nodes.ts'
import type { Shared } from './queue.ts'
import type { FlowJob, JobCounts, JobInfo, TrackedCounts, WhichJob } from './types.ts'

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
    const found = await findFirst(ask, query)
    if (found.jobs.length > 0) return infoOf(found.jobs[0]!)
    if (!found.mayHaveMissed) return null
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

  async flow(id: string): Promise<FlowJob[]> {
    const query = { id: checkedName('the id', id) }
    const { jobs } = await this.#call(requestOf(routes.showFlowAtStorage, { params: this.#params, query }))
    return jobs.map(({ displayName: _, isAwaited: __, ...job }) => job)
  }

  async cancelFlow(id: string): Promise<boolean> {
    const body = { id: checkedName('the id', id) }
    return (await this.#call(requestOf(routes.cancelFlowAtStorage, { params: this.#params, body }))).isChanged
  }

  async counts(): Promise<JobCounts> {
    const view = await this.#call(
      requestOf(routes.describeQueueAtStorage, { params: this.#params }),
      this.#shared.nodes.answerMs,
    )
    const { available, running, waiting, blocked, schedule, isComplete, isPaused } = view
    const { retrying, completed, dead } = phaseCountsOf(view)
    const { unsent: _, nextDueAt: __, ...tracked } = view.tracked ?? {}
    return {
      available,
      running,
      retrying,
      waiting,
      blocked,
      scheduled: schedule?.count ?? null,
      completed,
      dead,
      isComplete,
      isPaused,
      ...(view.tracked && { tracked: tracked as TrackedCounts }),
    }
  }

  #call<R extends Route>(request: RestRequest<R>, answerMs?: number): Promise<AnswerOf<R>> {
    return askAboutJobs(this.#shared, request, answerMs)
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
