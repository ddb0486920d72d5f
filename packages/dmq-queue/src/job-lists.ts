import { commandLine } from 'dmq-wire/base/command-line'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { keyInRequest } from 'dmq-wire/rest/key-in-request'
import * as routes from 'dmq-wire/rest/routes'
import { checked } from './checks.ts'
import { QueueError } from './errors.ts'
import { askQueue, infoOf, type NamedQueue } from './job-info.ts'
import type { JobFilter, JobInfo, JobList, JobPage } from './types.ts'

const LISTED = 100
/** The pages of an iteration, after its first. */
const PAGE = 500

type PageFilter = JobFilter & { readonly limit: number }

/** Lists the jobs of one queue. */
export class JobLists<Value> {
  readonly #queue: NamedQueue

  constructor(queue: NamedQueue) {
    this.#queue = queue
  }

  list(filter: JobFilter): JobList<Value> {
    const first = (async () => this.#page({ ...checked('jobs', filter), limit: filter.limit ?? LISTED }))()
    return Object.assign(first, { [Symbol.asyncIterator]: () => this.#all(first, filter) })
  }

  async *#all(first: Promise<JobPage<Value>>, filter: JobFilter): AsyncGenerator<JobInfo<Value>> {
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
      if (found.hiddenStates !== undefined)
        throw new QueueError(
          'TOPIC_AUTHORIZATION_FAILED',
          `this user may not list the jobs of ${this.#queue.name} that are ${found.hiddenStates.join(' or ')}. That needs DESCRIBE on the topic ${queueLogNameOf(this.#queue.name)}, which --watch and --manage give`,
        )
      jobs.push(...found.jobs.map(job => infoOf<Value>(job, this.#queue.codec)))
      next = found.next
      isComplete &&= found.isComplete
    } while (next !== null && jobs.length < filter.limit)
    // Not enumerable, so the page still equals a plain array of its jobs.
    return Object.defineProperties(jobs, {
      next: { value: next },
      isComplete: { value: isComplete },
    }) as JobPage<Value>
  }

  #ask({ state = 'unfinished', name: jobName, key, after, ...rest }: PageFilter) {
    const query = { ...rest, ...keyInRequest(key), state, jobName, after: after ?? undefined }
    return askQueue(this.#queue, routes.searchJobsAtStorage, { query })
  }
}
