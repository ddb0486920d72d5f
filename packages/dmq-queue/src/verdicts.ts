import type { PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import { checked } from './checks.ts'
import { invalid } from './errors.ts'
import { messageOf } from './reasons.ts'
import { shareAcrossCopies } from './shared-class.ts'
import type { Children, NewChild, RetryOptions } from './types.ts'
import { delayOf } from './when.ts'

/** The longest backoff of a queue. */
const DELAY_MS_MAX = 86_400_000
/** A process may load this library twice, by `import` and by `require`. So errors are known by this, and not by their class. */
const VERDICT = Symbol.for('dmq.queue.verdict')

/** What a worker says of a job. */
export type Verdict =
  | { readonly type: 'accept' }
  | {
      readonly type: 'complete'
      readonly result?: string
      readonly resultError?: string
      readonly events?: readonly PublishedEvent[]
    }
  | { readonly type: 'wait'; readonly name: string; readonly signal?: string; readonly delayMs: number }
  | { readonly type: 'reject'; readonly reason: string }
  | {
      readonly type: 'release'
      readonly reason?: string
      readonly delayMs?: number
      readonly counts?: boolean
      readonly holdsQueue?: boolean
      readonly holdsKey?: boolean
      readonly resetsSteps?: boolean
    }

/** Events count only if the job completes. */
export function withEvents(verdict: Verdict, events: readonly PublishedEvent[] = []): Verdict {
  const completes = verdict.type === 'accept' || verdict.type === 'complete'
  return completes && events.length > 0 ? { ...verdict, type: 'complete', events } : verdict
}

/** Thrown by a handler: the job goes to the dead-letter queue with this reason, without further attempts. */
export class Reject extends Error {
  override name = 'Reject'

  constructor(reason: string, options?: { readonly cause?: unknown }) {
    super(reason, options)
    Object.defineProperty(this, VERDICT, { value: { type: 'reject' } })
  }
}

/** Thrown by a handler: the job is tried again after this delay, of a day at most, in place of the queue's backoff. */
export class Retry extends Error {
  override name = 'Retry'

  constructor(reason: string, options: RetryOptions = {}) {
    super(reason, 'cause' in checked('Retry', options) ? { cause: options.cause } : {})
    if (typeof reason !== 'string')
      throw invalid("Retry takes a reason first: new Retry('busy', { delay: '1m' })")
    const delayMs = delayOf(options)
    if (delayMs !== undefined && delayMs > DELAY_MS_MAX)
      throw invalid(`a retry can wait for a day at most, not ${delayMs} ms; send a scheduled job instead`)
    const { counts, holdsQueue, holdsKey, resetsSteps } = options
    const hold = holdsQueue ? 'holdsQueue' : holdsKey && 'holdsKey'
    if (hold && delayMs === undefined)
      throw invalid(`${hold} needs a delay: new Retry('429', { delay: '30s', counts: false, ${hold}: true })`)
    Object.defineProperty(this, VERDICT, {
      value: {
        type: 'release',
        delayMs,
        counts,
        ...(holdsQueue && { holdsQueue }),
        ...(holdsKey && { holdsKey }),
        ...(resetsSteps && { resetsSteps }),
      },
    })
  }
}

/** Thrown by a handler: these children are added, and the job runs again when all its children have finished. It uses no attempt. */
export class WaitFor<Child extends NewChild = NewChild> extends Error {
  override name = 'WaitFor'
  readonly children: Iterable<NewChild>

  constructor(children: Children<Child, unknown> = []) {
    super('the job waits for its children. Let this error leave the handler')
    this.children = children
  }
}

shareAcrossCopies(WaitFor, 'WaitFor')
shareAcrossCopies(Reject, 'Reject')
shareAcrossCopies(Retry, 'Retry')

/** Returns the verdict that a handler has chosen by what it threw. Null: it has just failed. */
export function chosenVerdict(thrown: unknown): Verdict | null {
  const chosen = (thrown as { [VERDICT]?: { type: 'reject' | 'release' } } | null | undefined)?.[VERDICT]
  return chosen === undefined ? null : { ...chosen, reason: messageOf(thrown) }
}
