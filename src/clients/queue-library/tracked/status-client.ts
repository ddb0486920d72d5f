import { checked, checkedName } from '../checks.ts'
import { QueueError } from '../errors.ts'
import { parsed } from '../job-value.ts'
import type { EventOptions, JobEvent, WaitOptions } from '../types.ts'
import { Results } from './results.ts'
import { type TrackedCalls, throughOutages } from './tracked-calls.ts'

/** A queue's calls for its jobs' logs, results and events. */
export class StatusClient {
  readonly calls: TrackedCalls
  readonly #results: Results
  readonly #closed = new AbortController()

  constructor(calls: TrackedCalls, isUnfinished: (id: string) => Promise<boolean>) {
    this.calls = calls
    this.#results = new Results(calls, isUnfinished)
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
