import { randomUUID } from 'node:crypto'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { atPresentVersion } from 'dmq-wire/rest/client/move-job'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import type { RepeatView } from 'dmq-wire/rest/schedule-schemas'
import { checked, checkedName } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { checkHeaders, listed } from './job-lines.ts'
import { noQueueText } from './jobs/job-calls.ts'
import type { Ask } from './nodes.ts'
import type { Shared } from './queue.ts'
import type { RepeatingJob, RepeatOptions } from './types.ts'

/** The repeating jobs of one queue. */
export class Repeats {
  readonly #shared: Shared
  readonly #queue: string

  constructor(shared: Shared, queue: string) {
    this.#shared = shared
    this.#queue = queue
  }

  async define(name: string, value: Content, options: RepeatOptions): Promise<RepeatingJob> {
    const { key, headers = {}, every, everyMs, ...rest } = checked('repeat', options)
    checkHeaders(headers)
    if (every !== undefined && everyMs !== undefined) throw invalid('give either every or everyMs, not both')
    const body = {
      ...rest,
      name: checkedName('the name', name),
      key: key && contentOfText(key),
      value,
      headers: listed(headers),
      every: every ?? everyMs,
    }
    const defined = await this.#call((ask, params) =>
      atPresentVersion(version =>
        ask(requestOf(routes.defineRepeat, { params, body: { ...body, version } })),
      ),
    )
    return repeatingJobOf(defined.body)
  }

  async list(): Promise<RepeatingJob[]> {
    const all: RepeatView[] = []
    let after: number | undefined
    do {
      const { body } = await this.#call((ask, params) =>
        ask(requestOf(routes.listRepeats, { params, query: { after } })),
      )
      all.push(...body.repeats)
      after = body.next ?? undefined
    } while (after !== undefined)
    return all.sort((a, b) => (a.name < b.name ? -1 : 1)).map(repeatingJobOf)
  }

  async stop(name: string): Promise<boolean> {
    checkedName('the name', name)
    // Only one that exists is refused for its version. The request after that may be a repeat, which finds none.
    return this.#call(async (ask, params) => {
      return atPresentVersion(async version => {
        const { body } = await ask(requestOf(routes.stopRepeat, { params, body: { name, version } }))
        return body.wasRepeating || version > 0
      })
    })
  }

  async runNow(name: string): Promise<void> {
    const body = { name: checkedName('the name', name), requestId: randomUUID() }
    await this.#call(async (ask, params) => {
      await atPresentVersion(version =>
        ask(
          requestOf(routes.runRepeat, {
            params,
            body: { ...body, version },
          }),
        ),
      )
    })
  }

  async #call<T>(call: (ask: Ask, params: { readonly topic: string }) => Promise<T>): Promise<T> {
    this.#shared.requireOpen('send')
    try {
      return await this.#shared.nodes.retry(ask => call(ask, { topic: queueLogNameOf(this.#queue) }))
    } catch (error) {
      throw (error as QueueError).code === 'UNKNOWN_TOPIC'
        ? new QueueError('UNKNOWN_TOPIC', noQueueText(this.#queue))
        : error
    }
  }
}

function repeatingJobOf({
  name,
  cron,
  zone,
  everyMs,
  overlap,
  nextRuns,
  lastRun,
  skipped,
  isPaused = false,
}: RepeatView): RepeatingJob {
  return {
    name,
    cron,
    zone,
    everyMs,
    overlap,
    nextRuns: nextRuns.map(time => new Date(time)),
    lastRunAt: lastRun && new Date(lastRun.dueAt),
    skipped,
    isPaused,
  }
}
