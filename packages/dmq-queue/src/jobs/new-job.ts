import { NEW_QUEUE } from 'dmq-wire/base/queue-ranges'
import { unwrap } from 'dmq-wire/base/result'
import { idRuleOf } from 'dmq-wire/rest/id-rule'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { invalid } from '../errors.ts'
import type { SendOptions } from '../types.ts'

/** Those of a new queue that was given no others. */
const BACKOFF = { firstMs: NEW_QUEUE.backoffMs, maxMs: NEW_QUEUE.backoffMaxMs }
/** What a job says of itself, beside its content and its time. */
export type JobRules = Omit<ChangeOf<'add'>, 'value'>

export function rulesOf(options: SendOptions): JobRules {
  const { name, priority, attempts, keepCompleted, keepFailed, backoff, backoffMs, backoffMaxMs } = options
  const firstMs = backoffMs ?? Math.min(BACKOFF.firstMs, backoffMaxMs ?? BACKOFF.firstMs)
  const maxMs = backoffMaxMs ?? Math.max(BACKOFF.maxMs, firstMs)
  if (maxMs < firstMs)
    throw invalid(`backoffMs is ${firstMs}; expected no more than backoffMaxMs, which is ${maxMs}`)
  const rule = unwrap(idRuleOf(options), invalid)
  const hasBackoff = (backoff ?? backoffMs ?? backoffMaxMs) !== undefined
  return {
    name,
    priority,
    attempts,
    keepCompleted,
    keepFailed,
    backoff: hasBackoff ? { mode: backoff ?? 'exponential', firstMs, maxMs } : undefined,
    ...rule,
  } as JobRules
}
