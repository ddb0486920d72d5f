import { commandLine } from '../../shared/base/command-line.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { checked } from './checks.ts'
import { QueueError } from './errors.ts'
import { askQueue, infoOf } from './job-info.ts'
import { keyInRequest } from './key-in-request.ts'
import {
  type FoundPage,
  type ListedQueue,
  needsOlderList,
  olderPage,
  type PageFilter,
} from './older-lists.ts'
import type { DeadFilter, JobFilter, JobInfo, JobList, JobPage } from './types.ts'

const LISTED = 100
/** The pages of an iteration, after its first. */
const PAGE = 500

/** Lists the jobs of one queue. */
export class JobLists<Value> {
  readonly #queue: ListedQueue

  constructor(queue: ListedQueue) {
    this.#queue = queue
  }

  list(filter: JobFilter): JobList<Value> {
    const first = (async () => this.#page({ ...checked('jobs', filter), limit: filter.limit ?? LISTED }))()
    return Object.assign(first, { [Symbol.asyncIterator]: () => this.#all(first, filter) })
  }

  /** A job is left out until its dead letter is written. Unlike a list, it throws if the caller may not read the dead jobs. */
  async *dead(given: DeadFilter): AsyncGenerator<JobInfo<Value>> {
    const filter = { ...given, state: 'dead', needsContent: true } as const
    for await (const job of this.#all(this.#page({ ...filter, limit: LISTED }), filter))
      if (job.state === 'dead') yield job
  }

  async *#all(
    first: Promise<JobPage<Value>>,
    filter: JobFilter & Pick<PageFilter, 'needsContent'>,
  ): AsyncGenerator<JobInfo<Value>> {
    let page = await this.#whole({ ...filter, limit: filter.limit ?? LISTED }, first)
    yield* page
    while (page.next !== null && filter.limit === undefined) {
      page = await this.#whole({ ...filter, after: page.next, limit: PAGE })
      yield* page
    }
  }

  /** A loop over the jobs cannot see `isComplete`. So it waits for the next leader, or fails. */
  async #whole(filter: PageFilter, first = this.#page(filter)): Promise<JobPage<Value>> {
    const {
      shared: { nodes },
      name,
    } = this.#queue
    let page = await first
    const end = performance.now() + nodes.timeoutMs
    for (let failures = 1; !page.isComplete; failures++) {
      if (performance.now() >= end)
        throw new QueueError(
          'LEADER_NOT_AVAILABLE',
          `a partition of ${name} does not give its records, so this list would lack jobs. Try again; ${commandLine('explain queue', [name])} says more`,
        )
      await nodes.pauseAfter(failures, null)
      page = await this.#page(filter)
    }
    return page
  }

  /** A node ends its search after some seconds. Here a page is short only if it is the last. */
  async #page(filter: PageFilter): Promise<JobPage<Value>> {
    const jobs: JobInfo<Value>[] = []
    let next = filter.after ?? null
    let isComplete = true
    do {
      const found = await this.#ask({ ...filter, after: next, limit: filter.limit - jobs.length })
      jobs.push(...found.jobs.map(infoOf<Value>))
      next = found.next
      isComplete &&= found.isComplete ?? true
    } while (next !== null && jobs.length < filter.limit)
    // Not enumerable, so the page still equals a plain array of its jobs.
    return Object.defineProperties(jobs, {
      next: { value: next },
      isComplete: { value: isComplete },
    }) as JobPage<Value>
  }

  async #ask(filter: PageFilter): Promise<FoundPage> {
    if (needsOlderList(filter)) return olderPage(this.#queue, filter)
    const { state = 'unfinished', name: jobName, key, after, ...rest } = filter
    const query = {
      ...rest,
      ...keyInRequest(key),
      state: state === 'waiting' ? 'retrying' : (state as Exclude<typeof state, 'dying' | 'waiting'>),
      jobName,
      after: after ?? undefined,
    }
    try {
      return await askQueue(this.#queue, routes.searchJobsAtStorage, { query })
    } catch (error) {
      if ((error as QueueError).code === 'NOT_FOUND') return olderPage(this.#queue, filter)
      throw error
    }
  }
}
