// Applies the changes that clients make to jobs. Each change is validated before any part of it is applied.

import { commandLine } from 'dmq-wire/base/command-line'
import type { Soon } from 'dmq-wire/base/soon'
import type { Change, ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { NEXT_RUN, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { partRecord } from '../../log/job-keys.ts'
import { CHILD_STATES, childCount } from '../../rules/family.ts'
import { logAfter, shownLineCount } from '../../rules/job-log.ts'
import { partsIdOf } from '../../rules/names.ts'
import { hasLostChildren } from '../../rules/parent-steps.ts'
import { endRule, isFinished, type Status, stateOf } from '../../rules/status.ts'
import { linkRowsOf } from '../../rules/table/link-rows.ts'
import { signal } from '../durable/signals.ts'
import { stepFault, withoutSteps, withStep } from '../durable/stored-steps.ts'
import { jobOf } from '../find-job.ts'
import type { StoredLine } from '../reads/views.ts'
import type { OpenTransaction } from '../transaction.ts'
import { offsetAt, type Transaction } from '../transaction.ts'
import { add, keyError, sizeError } from './add.ts'
import type { ChangeContext } from './children.ts'
import { attach, cancel, detach, reachError, reachFor } from './children.ts'
import { end } from './end-attempt.ts'
import { giveOrder, putOrderNote, removedName, type StoredLink } from './flow-rows.ts'
import { forgetMinutes } from './minute-counts.ts'
import { note, publish, removeNotes } from './notes.ts'
import { moveAll, removeAll } from './oldest-jobs.ts'
import { freeIds } from './reservations.ts'
import { unschedule } from './scheduled-ids.ts'
import { takeBack } from './set-aside.ts'
import {
  carryOut,
  dataOfJob,
  dropLogLines,
  dueAtOf,
  isRefusal,
  logLineName,
  refusal,
  timeError,
  unknownJob,
  withFields,
  wrongState,
} from './steps.ts'

/**
 * A change that affects many jobs or notes runs one transaction operation for each of them. Any other change
 * is a single operation.
 */
export function apply(open: OpenTransaction, change: Change, context: ChangeContext): Soon<ChangeResult> {
  if (change.moveAll) return moveAll(open, change.moveAll)
  if (change.removeAll) return removeAll(open, change.removeAll)
  if (change.removeNotes) return removeNotes(open, change.removeNotes)
  if (change.signal) return signal(open, change.signal, context.takeRows)
  if (change.freeIds) return freeIds(open, change.freeIds)
  return open.run(transaction => applyOne(transaction, change, context))
}

function applyOne(transaction: Transaction, change: Change, context: ChangeContext): ChangeResult {
  const { takeRows, reach } = context
  if (change.add) return add(transaction, change.add, context)
  // Jobs are locked at the end of the transaction.
  if (change.take) return {}
  if (change.unschedule) return unschedule(transaction, change.unschedule.id)
  if (change.note) return note(transaction, change.note, takeRows)

  if (change.publish) return publish(transaction, change.publish, takeRows)
  if (change.count) {
    // BullMQ resets the id counter when it obliterates a queue, so the metrics are deleted too.
    if (change.count.lastId === 0 && !change.count.onlyRaises) forgetMinutes(transaction)
    transaction.counters = {
      ...transaction.counters,
      lastId: Math.max(change.count.lastId, change.count.onlyRaises ? transaction.counters.lastId : 0),
    }
    return {}
  }

  const named = (change.end ??
    change.update ??
    change.step ??
    change.log ??
    change.move ??
    change.remove ??
    change.attach ??
    change.detach ??
    change.cancel)!
  const { id } = named
  const status = jobOf(transaction, named)
  if (status === undefined) return unknownJob(id)
  if (change.move) return move(transaction, status, change.move)
  if (change.remove) return remove(transaction, status, change.remove, context)
  if (change.detach) return detach(transaction, status)
  if (change.cancel) return cancelBelow(transaction, status, change.cancel, reach)
  const { lock } = (change.end ?? change.update ?? change.step ?? change.log ?? change.attach)!
  const attempt = lock === undefined ? undefined : { token: lock }
  if (change.end) {
    // BullMQ's `moveToWait` puts a job at the very front, as on Redis. A job with a key is an exception,
    // because the order within a key must hold. BullMQ on Redis has no keys.
    const goesFirst = change.end.wasUnseen !== true && status.keyHash === undefined
    return (
      timeError(transaction, change.end) ??
      end(transaction, status, attempt, { ...change.end, goesFirst }, context)
    )
  }
  if (attempt !== undefined && endRule(status, attempt) !== 'end')
    return wrongState(status, 'LOCK_LOST', 'and this attempt counts no more')
  if (change.step) return takeRows(0) ?? step(transaction, status, change.step)
  if (change.attach) return takeRows(0) ?? attach(transaction, status, change.attach, context)
  return (
    takeRows(0) ??
    (change.update ? update(transaction, status, change.update) : log(transaction, status, change.log!))
  )
}

function update(
  transaction: Transaction,
  before: Status,
  { value, progress, fields }: ChangeOf<'update'>,
): ChangeResult {
  const { id } = before
  let status = withFields(before, fields)
  if (isRefusal(status)) return status
  if (value === null) return refusal('INVALID_REQUEST', 'the value is null; expected the job')
  if (value !== undefined) {
    const data = {
      ...dataOfJob({ value }),
      headers: transaction.record(status.dataAt)?.headers ?? [],
    }
    const error = sizeError(transaction.store, id, data)
    if (error !== null) return error
    status = {
      ...status,
      dataAt: transaction.addPart('data', partsIdOf(status), data),
      revision: status.revision + 1,
    }
  }
  transaction.put(progress === undefined ? status : { ...status, progress })
  if (progress !== undefined) transaction.emit({ event: 'progress', id, progress }, status)
  return { id }
}

function step(
  transaction: Transaction,
  status: Status,
  { name, result, hasFailed }: ChangeOf<'step'>,
): ChangeResult {
  const fault = stepFault(status, result)
  if (fault !== null) return refusal('MESSAGE_TOO_LARGE', fault)
  transaction.put(
    withStep(transaction, status, { name, kind: hasFailed ? 'failure' : 'step', result: result ?? null }),
  )
  return { id: status.id }
}

function log(
  transaction: Transaction,
  status: Status,
  { line, keep, skipped }: ChangeOf<'log'>,
): ChangeResult {
  const { id, log: before = { first: 0, end: 0, length: 0, lastAt: 0 } } = status
  const span = logAfter(before, { lineLength: line?.length, keep, skipped }, STATUS_LIMITS)
  const { first, end } = span
  dropLogLines(transaction, status, Math.min(first, before.end))
  let { lastAt } = before
  if (line !== undefined && first < end) {
    const name = logLineName(status, before.end)
    const jsonAt = (base: number): string =>
      JSON.stringify({ line, before: offsetAt(before.lastAt, base) } satisfies StoredLine)
    lastAt = transaction.add(
      base => partRecord('logLine', name, jsonAt(base)),
      name,
      Buffer.byteLength(jsonAt(0)),
    )
  }
  transaction.put({ ...status, log: first === end ? undefined : { ...span, lastAt } })
  return { id, count: shownLineCount(span) }
}

export function move(transaction: Transaction, before: Status, given: ChangeOf<'move'>): ChangeResult {
  const { id } = before
  if (given.from !== undefined && !given.from.includes(stateOf(before)))
    return wrongState(before, 'WRONG_JOB_STATE', `and not ${given.from.join(' or ')}`)
  if (hasLostChildren(before))
    return refusal(
      'INVALID_REQUEST',
      `release 0.7 has cancelled the job ${JSON.stringify(id)}, and has not kept its children. Remove it, and add its flow again`,
    )
  const fielded =
    timeError(transaction, given) ?? keyError(transaction.store, given) ?? withFields(before, given.fields)
  if (isRefusal(fielded)) return fielded
  const { priority = before.skippedPriority ?? before.priority, resets = [] } = given
  const isSkipped = given.skipsPriority === true && priority > 0
  const status = {
    ...fielded,
    priority: isSkipped ? 0 : priority,
    skippedPriority: isSkipped ? priority : undefined,
    attempts: resets.includes('attempts') ? 0 : before.attempts,
    starts: resets.includes('starts') ? 0 : before.starts,
  }

  const hasTime = given.delayMs !== undefined || given.deliverAt !== undefined
  const isWaiting = stateOf(before) === 'waiting' || stateOf(before) === 'prioritized'
  if (given.priority !== undefined && !hasTime && !isWaiting) {
    // The new priority takes effect the next time that the job is waiting.
    transaction.put(status)
    return { id, state: stateOf(status) }
  }
  if (before.list === 'active')
    return wrongState(before, 'WRONG_JOB_STATE', 'and cannot be moved until its attempt has ended')
  // A completed job that kept its stored steps would have nothing left to do when it runs again.
  const resetsSteps = resets.includes('steps') || before.list === 'completed'
  if (before.wait?.signal !== undefined && !resetsSteps)
    return wrongState(before, 'WRONG_JOB_STATE', 'and waits for a signal. Send that, or reset its steps')
  const taken = takeBack(transaction, status, given.leavesChildren)
  if (isRefusal(taken)) return taken
  const job = resetsSteps ? withoutSteps(transaction, taken) : taken
  const { lifo, leavesChildren } = given
  const dueAt = dueAtOf(transaction, given)
  const moved = carryOut(transaction, job, { type: 'move', dueAt, lifo, leavesChildren, resetsSteps })
  return { id: moved.id, state: stateOf(moved) }
}

export function remove(
  transaction: Transaction,
  status: Status,
  { evenIfActive, isSilent, withDescendants: takesAll = false }: ChangeOf<'remove'>,
  { reach, by }: Pick<ChangeContext, 'reach' | 'by'> = {},
): ChangeResult {
  if (status.list === 'active' && evenIfActive !== true)
    return wrongState(status, 'WRONG_JOB_STATE', 'and its worker holds it')
  if (by !== undefined && status.fields?.[NEXT_RUN] && !isFinished(status))
    return refusal(
      'INVALID_REQUEST',
      `the job ${JSON.stringify(status.id)} is the next run of a job scheduler, which would end without it. To remove both: ${commandLine('cron delete', [transaction.store.queue, status.fields.scheduler ?? 'NAME'])}`,
    )
  const hasOrder = takesAll && status.children !== undefined
  const error = hasOrder ? reachError(status.id, status.children?.queues, reach) : null
  if (error !== null) return error
  if (hasOrder) giveOrder(transaction, status, 'remove', reachFor(status, reach))
  if (hasOrder && status.parent !== undefined)
    putOrderNote(transaction, removedName(status.parent), `${status.children!.number}`)
  const job = hasOrder ? { ...status, children: undefined } : status
  carryOut(transaction, job, {
    type: 'remove',
    isSilent: isSilent === true,
    as: by === undefined ? 'removed' : 'lost',
  })
  return { id: status.id, state: stateOf(status) }
}

function cancelBelow(
  transaction: Transaction,
  status: Status,
  { sparesRunning }: ChangeOf<'cancel'>,
  reach: ChangeContext['reach'],
): ChangeResult {
  const { id, children } = status
  if (children === undefined) return { id, count: 0 }
  const error =
    reachError(status.id, status.children?.queues, reach) ?? renamedError(transaction, id, children.number)
  if (error !== null) return error
  if (sparesRunning) giveOrder(transaction, status, 'removeWaiting', reachFor(status, reach))
  else cancel(transaction, status, reach)
  return { id, count: childCount(children) }
}

/** The links of a renamed copy name the queues of the original, so a cancel would not reach the copies of its children. */
function renamedError(transaction: Transaction, id: string, family: number): ChangeResult | null {
  const { table, queue } = transaction.store
  const [row] = linkRowsOf(table, family, CHILD_STATES, 0, 1)
  const original = row && transaction.valueAt<StoredLink>(row, 'link')?.parentQueue
  if (original === undefined || original === queue) return null
  return refusal(
    'INVALID_REQUEST',
    `the flow of ${JSON.stringify(id)} was sent to ${original}, of which ${queue} is a renamed copy, and its children there run on their own. Remove each of them, or purge their queues`,
  )
}
