// What a handler throws to decide how its attempt ends.

import { checked } from './checks.ts'
import { invalid } from './errors.ts'
import { shareAcrossCopies } from './shared-class.ts'
import type { Children, NewChild, RetryOptions } from './types.ts'
import { delayOf } from './when.ts'

/** The longest backoff of a queue. */
const DELAY_MS_MAX = 86_400_000
/** A process may load this library twice, by `import` and by `require`. So errors are known by this, and not by their class. */
export const VERDICT = Symbol.for('dmq.queue.verdict')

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
