import { limitFault } from 'dmq-wire/base/durable-limits'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { checked, checkedKey, checkedName, shown } from '../checks.ts'
import { invalid, QueueError } from '../errors.ts'
import { type Codec, jsonOf } from '../job-value.ts'
import type { SignalOptions, SignalTarget } from '../types.ts'
import { durationOf } from '../when.ts'
import { type JobCalls, succeeded } from './job-calls.ts'
import { checkedStepName } from './steps.ts'

type Given = {
  readonly to: SignalTarget
  readonly name: string
  readonly value: unknown
  readonly options: SignalOptions
}

/** Resolves with whether a job was waiting for it. */
export async function sendSignal(
  calls: JobCalls,
  { isLossy }: Codec,
  { to, name, value, options }: Given,
): Promise<boolean> {
  const { keep } = checked('sendSignal', options)
  const signal = {
    ...addresseeOf(to),
    name: checkedStepName('signal', name),
    // Undefined would pass for a timeout.
    value: jsonOf(value ?? null, isLossy),
    ...(keep !== undefined && { keepMs: durationOf('keep', keep) }),
  }
  const fault = limitFault('signals', { count: 0, bytes: 0 }, Buffer.byteLength(signal.value))
  if (fault !== null) throw new QueueError('MESSAGE_TOO_LARGE', fault)
  return succeeded(await calls.tryChange({ signal })).isDelivered === true
}

/** A `Job` has a key and a run id, and means itself. */
function addresseeOf(to: SignalTarget): Pick<ChangeOf<'signal'>, 'id' | 'runId' | 'key'> {
  if (typeof to === 'string') return { id: checkedName('the id', to) }
  const { runId, key } = (to ?? {}) as { readonly runId?: string; readonly key?: string }
  if (runId !== undefined) return { runId: checkedName('the run id', runId) }
  if (key !== undefined) return { key: contentOfText(checkedKey(key)) }
  throw invalid(`the signal is for ${shown(to)}; expected the id of a job, { runId } or { key }`)
}
