import { NEW_QUEUE } from '../../../shared/base/queue-ranges.ts'
import { idRuleOf } from '../../../shared/protocol/rest/tracked-id-rule.ts'
import type { ChangeOf } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { invalid } from '../errors.ts'
import type { SendOptions } from '../types.ts'

/** Those of a new queue that was given no others. */
const BACKOFF = { firstMs: NEW_QUEUE.backoffMs, maxMs: NEW_QUEUE.backoffMaxMs }
const ASKING: readonly (keyof SendOptions)[] = [
  'name',
  'priority',
  'attempts',
  'backoff',
  'backoffMs',
  'backoffMaxMs',
  'keepCompleted',
  'keepFailed',
  'children',
]

export type Tracking = Omit<ChangeOf<'add'>, 'value'>

/** Returns what the options say of a tracked job. Null: it is not tracked. `isUsual`: its queue tracks what does not say otherwise. */
export function trackingOf(options: SendOptions, isUsual: boolean): Tracking | null {
  const asking = ASKING.find(name => options[name] !== undefined)
  if (options.track === false && asking !== undefined)
    throw invalid(`only a tracked job can have ${asking}; leave out track: false`)
  if (!(options.track ?? (isUsual || asking !== undefined))) return null

  const { name, priority, attempts, keepCompleted, keepFailed, backoff, backoffMs, backoffMaxMs } = options
  const firstMs = backoffMs ?? Math.min(BACKOFF.firstMs, backoffMaxMs ?? BACKOFF.firstMs)
  const maxMs = backoffMaxMs ?? Math.max(BACKOFF.maxMs, firstMs)
  if (maxMs < firstMs)
    throw invalid(`backoffMs is ${firstMs}; expected no more than backoffMaxMs, which is ${maxMs}`)
  const rule = idRuleOf(options)
  if (typeof rule === 'string') throw invalid(rule)
  const hasBackoff = (backoff ?? backoffMs ?? backoffMaxMs) !== undefined
  return {
    name,
    priority,
    attempts,
    keepCompleted,
    keepFailed,
    backoff: hasBackoff ? { mode: backoff ?? 'exponential', firstMs, maxMs } : undefined,
    ...rule,
  } as Tracking
}
