// Keeps a BullMQ job scheduler running when its job is taken by a worker that does not use BullMQ.

import { movedOn, schedulerIn, schedulerJobId, schedulerNoteName } from 'dmq-wire/rest/bullmq-schedulers'
import { contentOf } from 'dmq-wire/rest/record-line'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import { parsedJson } from '../../../../shared/where/comparison.ts'
import { nextTimeOf } from '../../repeating/scheduler-rules.ts'
import type { Status } from '../../rules/status.ts'
import { withoutLimit } from '../capacity.ts'
import type { Transaction } from '../transaction.ts'
import { add } from './add.ts'
import { jobIn } from './steps.ts'

type Options = { readonly repeat?: { readonly count?: number } }

/**
 * Adds the scheduler's next job in the commit that locks this one. Returns this job's status, without the
 * `NEXT_RUN` mark if the scheduler no longer depends on it.
 */
export function addNextRun(transaction: Transaction, status: Status): Status {
  const { now } = transaction
  const { scheduler: name = '', opts: text = '{}' } = status.fields!
  const note = transaction.note(schedulerNoteName(name))
  const before = note === undefined ? null : schedulerIn(note)
  if (before === null || status.id !== schedulerJobId(name, before.next)) return status
  const opts = (parsedJson(text) ?? {}) as Options
  const count = Number(opts.repeat?.count ?? 1)
  const next = nextTimeOf(before, now, count)
  const released = { ...status, fields: { ...status.fields, [NEXT_RUN]: '' } }
  if (typeof next !== 'number') return next === 'ended' ? released : status

  const id = schedulerJobId(name, next)
  const delay = Math.max(0, next - now)
  const repeat = { ...opts.repeat, count: count + 1 }
  const fields = {
    opts: JSON.stringify({ ...opts, jobId: id, delay, timestamp: now, prevMillis: next, repeat }),
    ...(delay > 0 && { delay: `${delay}` }),
    scheduler: name,
    [NEXT_RUN]: '1',
  }
  const job = {
    id,
    name: status.name ?? '',
    key: contentOf(jobIn(transaction.record(status.dataAt)).key),
    value: before.fields.data ?? '{}',
    priority: status.skippedPriority ?? status.priority,
    attempts: status.attemptsMax ?? 1,
    deliverAt: next,
    fields,
  }
  const { error, duplicateOf } = add(transaction, job, {
    takeRows: withoutLimit(transaction),
    isSuccessor: true,
  })
  if ((error ?? duplicateOf) !== undefined) return status
  transaction.setNote(note!.name, { ...note!, value: JSON.stringify(movedOn(before, next)), sortKey: next })
  return released
}
