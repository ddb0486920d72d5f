import type { JobStatus as WireStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { checked, checkedName } from '../checks.ts'
import { invalid, QueueError } from '../errors.ts'
import { parsed, textIn } from '../job-value.ts'
import type { EventOptions, JobEvent, JobStatus, StatusFilter, WaitOptions } from '../types.ts'
import { Results } from './results.ts'
import { type TrackedCalls, throughOutages } from './tracked-calls.ts'

const LISTED = 100

/** A queue's calls for the statuses of its jobs, with their logs, results and events. */
export class StatusClient {
  readonly calls: TrackedCalls
  readonly #results: Results
  readonly #closed = new AbortController()

  constructor(calls: TrackedCalls, isUnfinished: (id: string) => Promise<boolean>) {
    this.calls = calls
    this.#results = new Results(calls, isUnfinished)
  }

  async status<Value>(id: string): Promise<JobStatus<Value> | null> {
    const [found] = (await this.calls.read({ ids: [checkedName('the id', id)], withData: true })).jobs
    return found == null ? null : statusOf(found)
  }

  async statuses<Value>(filter: StatusFilter): Promise<JobStatus<Value>[]> {
    const { state, skip = 0, limit = LISTED } = checked('statuses', filter)
    if (state === undefined) throw invalid("statuses needs a state: statuses({ state: 'completed' })")
    const isReversed = state === 'completed' || state === 'failed'
    const all = new Map<string, JobStatus<Value>>()
    // Large jobs end a page early.
    for (let count = 0; count < limit; ) {
      const page = { state, from: skip + count, limit: limit - count, isReversed }
      const { jobs, counts } = await this.calls.read({ page, withData: true })
      for (const job of jobs) all.set(job!.id, statusOf(job!))
      count += jobs.length
      if (jobs.length === 0 || skip + count >= counts[state]) break
    }
    return [...all.values()]
  }

  async log(id: string): Promise<string[]> {
    return (await this.calls.read({ log: { id: checkedName('the id', id) } })).log ?? []
  }

  async result(id: string, options: WaitOptions): Promise<unknown> {
    return parsed(await this.#results.wait(checkedName('the id', id), checked('result', options).signal))
  }

  async events(options: EventOptions): Promise<AsyncIterable<JobEvent>> {
    const { after, signal } = checked('events', options)
    const ends = signal === undefined ? this.#closed.signal : AbortSignal.any([signal, this.#closed.signal])
    return this.#eventsAfter(after ?? (await this.calls.events(undefined)).next, ends)
  }

  async *#eventsAfter(first: string, signal: AbortSignal): AsyncGenerator<JobEvent> {
    for (let after = first; !signal.aborted; ) {
      const answer = await throughOutages(() => this.calls.events(after, signal), signal).catch(error =>
        signal.aborted ? null : Promise.reject(error),
      )
      if (answer === null) return
      if (answer.hasGap) yield { event: 'gap', cursor: after, at: Date.now() }
      for (const { progress, result, fields: _, attemptsMax: __, ...event } of answer.events) {
        if (signal.aborted) return
        yield {
          ...event,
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
    for (let left = newest ? 1 : 0; left > 0; ) {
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

function statusOf<Value>({
  data,
  lock: _,
  fields: __,
  position: ___,
  runId: ____,
  ...status
}: WireStatus): JobStatus<Value> {
  return {
    ...status,
    value: parsed(textIn(data?.value ?? null)) as Value,
    key: textIn(data?.key ?? null),
    progress: parsed(status.progress),
    result: parsed(status.result),
  }
}
