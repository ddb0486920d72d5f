import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { checked, checkedName, shown } from '../checks.ts'
import { invalid, QueueError } from '../errors.ts'
import { parsed } from '../job-value.ts'
import type {
  ChildList,
  EventOptions,
  JobEvent,
  OneRun,
  StoredStep,
  WaitOptions,
  WatchedJob,
} from '../types.ts'
import { childListOf } from './children.ts'
import { type JobCalls, throughOutages } from './job-calls.ts'
import { Results, type WatchedName } from './results.ts'
import { watch } from './watch.ts'

/** A queue's calls for its jobs' logs, results and events. */
export class StatusClient {
  readonly calls: JobCalls
  readonly #results: Results
  readonly #closed = new AbortController()

  constructor(calls: JobCalls) {
    this.calls = calls
    this.#results = new Results(calls)
  }

  async log(which: string | OneRun): Promise<string[]> {
    return (await this.calls.read({ log: nameOf(which), withNamesakes: true })).log ?? []
  }

  async result(which: string | OneRun, options: WaitOptions): Promise<unknown> {
    const { signal } = checked('result', options)
    return parsed(
      await this.#results.wait(
        typeof which === 'object' ? await this.#runOf(which) : { id: checkedName('the id', which) },
        signal,
      ),
    )
  }

  async *watch(which: string | OneRun, options: WaitOptions): AsyncGenerator<WatchedJob<unknown>> {
    const { signal } = checked('watch', options)
    yield* watch(
      this.#results,
      typeof which === 'object' ? await this.#runOf(which) : { id: checkedName('the id', which) },
      signal,
    )
  }

  /** Events name a job by its id. */
  async #runOf(which: OneRun): Promise<WatchedName> {
    const { id, givenId = id } = await this.#statusOf(which)
    return { id: givenId, runId: which.runId }
  }

  async steps(which: string | OneRun): Promise<StoredStep[]> {
    const { steps } = await this.calls.read({ steps: nameOf(which), withNamesakes: true })
    if (steps === undefined)
      throw new QueueError(
        'TOPIC_AUTHORIZATION_FAILED',
        'this user may not read the steps of jobs. That needs --watch on the queue',
      )
    return steps.map(step => ({ ...step, result: parsed(step.result) }))
  }

  children<Result>(which: string | OneRun): ChildList<Result> {
    let job: JobStatus | undefined
    return childListOf(async page => {
      job ??= await this.#statusOf(which)
      return this.calls.children({ id: job.id, runId: job.runId!, ...page })
    })
  }

  async #statusOf(which: string | OneRun): Promise<JobStatus> {
    const { id, runId } = nameOf(which)
    const body = id === undefined ? { runIds: [runId] } : { ids: [id], withNamesakes: true }
    const [status] = (await this.calls.read(body)).jobs
    if (status != null) return status
    throw new QueueError(
      'UNKNOWN_JOB',
      `no job has the ${id === undefined ? 'run id' : 'id'} ${shown(id ?? runId)}; it may be finished and no longer kept`,
    )
  }

  async events(options: EventOptions): Promise<AsyncIterable<JobEvent>> {
    const { after, signal } = checked('events', options)
    const ends = signal === undefined ? this.#closed.signal : AbortSignal.any([signal, this.#closed.signal])
    return this.#eventsAfter(after ?? (await this.calls.events(undefined)).next, ends)
  }

  async *#eventsAfter(first: string, signal: AbortSignal): AsyncGenerator<JobEvent> {
    for (let after = first; !signal.aborted;) {
      const answer = await throughOutages(() => this.calls.events(after, signal), signal).catch(error =>
        signal.aborted ? null : Promise.reject(error),
      )
      if (answer === null) return
      if (answer.hasGap) yield { event: 'gap', cursor: after, at: Date.now() }
      for (const { progress, result, givenId, fields: _, attemptsMax: __, ...all } of answer.events) {
        const { runId: _runId, addedAt: _addedAt, ...event } = all
        if (signal.aborted) return
        yield {
          ...event,
          ...(givenId !== undefined && { id: givenId }),
          ...(progress !== undefined && { progress: parsed(progress) }),
          ...(result !== undefined && { result: parsed(result) }),
        }
      }
      after = answer.next
    }
  }

  /** Resolves with how many there were. */
  async purgeCompleted(): Promise<number> {
    const [newest] = (await this.calls.read({ page: { state: 'completed', limit: 1, isReversed: true } }))
      .jobs
    let removed = 0
    for (let left = newest ? 1 : 0; left > 0;) {
      const { ids, count } = await this.calls.change({
        removeAll: { state: 'completed', before: newest!.finishedAt! },
      })
      removed += ids!.length
      left = count!
    }
    return removed
  }

  close(): void {
    this.#closed.abort()
    this.#results.failAll(new QueueError('CLOSED', 'the connection was closed before the job had a result'))
  }
}

export function nameOf(
  which: string | OneRun | null,
): { readonly id: string; readonly runId?: never } | { readonly id?: never; readonly runId: string } {
  if (typeof which !== 'object') return { id: checkedName('the id', which) }
  if (typeof which?.runId === 'string' && which.runId !== '') return { runId: which.runId }
  throw invalid(`the job is ${shown(which)}; expected its id, or { runId }`)
}
