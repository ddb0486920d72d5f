// What clients can do with tracked jobs. Each change is judged before any of it is done.

import { TRACKED_LIMITS } from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeOf, ChangeResult } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { childCount } from '../../../queues/tracked/family.ts'
import { logAfter, shownLineCount } from '../../../queues/tracked/job-log.ts'
import { hasLostChildren } from '../../../queues/tracked/parent-steps.ts'
import {
  endRule,
  isCancelled,
  isFinished,
  isInBackoff,
  isInFlow,
  listsOf,
  type Status,
  stateOf,
} from '../../../queues/tracked/status.ts'
import { pageOf, type StoredLine } from '../reads/views.ts'
import { offsetAt, type Transaction } from '../transaction.ts'
import { add, keyError, sizeError } from './add.ts'
import type { ChangeContext } from './children.ts'
import { attach, cancel, detach, reachError, reachFor } from './children.ts'
import { end } from './end-attempt.ts'
import { giveOrder } from './flow-rows.ts'
import { forgetMinutes } from './minute-counts.ts'
import { note, publish, removeNotes } from './notes.ts'
import { freeIds } from './reservations.ts'
import { takeBack } from './set-aside.ts'
import {
  carryOut,
  dataRecord,
  dropLogLines,
  dueAtOf,
  isRefusal,
  leaveLetter,
  logLineKey,
  notDirectError,
  refusal,
  timeError,
  unknownJob,
  withFields,
  wrongState,
} from './steps.ts'

/** One request looks at no more jobs to find those that it means. */
const SCANNED_MAX = 10_000

/** The response is stored too, for a repeat of its request. */
const FOLLOW_UP_BYTES = 80

export async function apply(
  transaction: Transaction,
  change: Change,
  context: ChangeContext,
): Promise<ChangeResult> {
  const { takeRows, reach } = context
  if (change.add) return add(transaction, change.add, context)
  // Jobs are locked at the end of the transaction.
  if (change.take) return {}
  if (change.moveAll)
    return forOldest(
      transaction,
      change.moveAll,
      async status =>
        status.list !== 'active' &&
        !isCancelled(status) &&
        !(
          await move(transaction, status, {
            id: status.id,
            skipsPriority: change.moveAll!.skipsPriority ?? false,
            leavesChildren: change.moveAll!.leavesChildren ?? false,
            ...(change.moveAll!.fields && { fields: change.moveAll!.fields }),
          })
        ).error,
    )
  if (change.removeAll) return removeAll(transaction, change.removeAll)
  if (change.note) return note(transaction, change.note, takeRows)
  if (change.removeNotes) return removeNotes(transaction, change.removeNotes)
  if (change.freeIds) return freeIds(transaction, change.freeIds)
  if (change.publish) return publish(transaction, change.publish, takeRows)
  if (change.count) {
    // BullMQ sets it back when it obliterates a queue.
    if (change.count.lastId === 0 && !change.count.onlyRaises) forgetMinutes(transaction)
    transaction.counters = {
      ...transaction.counters,
      lastId: Math.max(change.count.lastId, change.count.onlyRaises ? transaction.counters.lastId : 0),
    }
    return {}
  }

  const { id } = (change.end ??
    change.update ??
    change.log ??
    change.move ??
    change.remove ??
    change.attach ??
    change.detach ??
    change.cancel)!
  const status = await transaction.status(id.toWellFormed())
  if (status === undefined) return unknownJob(id)
  if (change.move && context.by === 'redrive' && isCancelled(status)) return { id, count: 0 }
  if (change.move) return move(transaction, status, change.move)
  if (change.remove) return remove(transaction, status, change.remove, context)
  if (change.detach) return detach(transaction, status)
  if (change.cancel) return cancelBelow(transaction, status, change.cancel, reach)
  const { lock } = (change.end ?? change.update ?? change.log ?? change.attach)!
  const attempt = lock === undefined ? undefined : { token: lock }
  if (change.end) {
    // BullMQ's `moveToWait` puts a job at the very front, as on Redis. That knows no keys, whose order must hold.
    const goesFirst = change.end.wasUnseen !== true && status.keyHash === undefined
    return (
      timeError(transaction, change.end) ??
      end(transaction, status, attempt, { ...change.end, goesFirst }, context)
    )
  }
  if (attempt !== undefined && endRule(status, attempt) !== 'end')
    return wrongState(status, 'LOCK_LOST', 'and this attempt counts no more')
  if (change.attach) return takeRows(0) ?? attach(transaction, status, change.attach, context)
  return (
    takeRows(0) ??
    (change.update ? update(transaction, status, change.update) : log(transaction, status, change.log!))
  )
}

async function update(
  transaction: Transaction,
  before: Status,
  { value, progress, fields }: ChangeOf<'update'>,
): Promise<ChangeResult> {
  const { id } = before
  let status = withFields(before, fields)
  if (isRefusal(status)) return status
  if (value === null) return refusal('INVALID_REQUEST', 'the value is null; expected the job')
  if (value !== undefined) {
    const data = {
      ...dataRecord(id, { value }),
      headers: (await transaction.record(status.dataAt))?.headers ?? [],
    }
    const error = sizeError(transaction.store, data)
    if (error !== null) return error
    status = { ...status, dataAt: transaction.add(data), revision: status.revision + 1 }
  }
  transaction.put(progress === undefined ? status : { ...status, progress })
  if (progress !== undefined) transaction.emit({ event: 'progress', id, progress })
  return { id }
}

async function log(
  transaction: Transaction,
  status: Status,
  { line, keep }: ChangeOf<'log'>,
): Promise<ChangeResult> {
  const { id, log: before = { first: 0, end: 0, length: 0, lastAt: 0 } } = status
  const span = logAfter(before, { lineLength: line?.length, keep }, TRACKED_LIMITS)
  const { first, end } = span
  dropLogLines(transaction, status, Math.min(first, before.end))
  let { lastAt } = before
  if (line !== undefined && first < end) {
    const key = logLineKey(id, before.end)
    const valueAt = (base: number): Buffer =>
      Buffer.from(JSON.stringify({ line, before: offsetAt(before.lastAt, base) } satisfies StoredLine))
    lastAt = transaction.add(base => ({ key, value: valueAt(base) }), key.length + valueAt(0).length)
  }
  transaction.put({ ...status, log: first === end ? undefined : { ...span, lastAt } })
  return { id, count: shownLineCount(span) }
}

export async function move(
  transaction: Transaction,
  before: Status,
  given: ChangeOf<'move'>,
): Promise<ChangeResult> {
  const { id } = before
  if (given.from !== undefined && !given.from.includes(stateOf(before)))
    return wrongState(before, 'WRONG_JOB_STATE', `and not ${given.from.join(' or ')}`)
  if (hasLostChildren(before))
    return refusal(
      'INVALID_REQUEST',
      `release 0.7 has cancelled the job ${JSON.stringify(id)}, and has not kept its children. Remove it, and add its flow again`,
    )
  const fielded =
    (given.lifo ? notDirectError(transaction, 'lifo needs') : null) ??
    timeError(transaction, given) ??
    keyError(transaction.store, given) ??
    withFields(before, given.fields)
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
    // It counts when the job waits the next time.
    transaction.put(status)
    return { id, state: stateOf(status) }
  }
  if (before.list === 'active')
    return wrongState(before, 'WRONG_JOB_STATE', 'and cannot be moved until its attempt has ended')
  const job = status.formerId !== undefined && isInFlow(status) ? await takeBack(transaction, status) : status
  if (isRefusal(job)) return job
  leaveLetter(transaction, before)
  const { lifo, leavesChildren } = given
  const dueAt = dueAtOf(transaction, given)
  const moved = await carryOut(transaction, job, { type: 'move', dueAt, lifo, leavesChildren })
  return { id, state: stateOf(moved) }
}

export async function remove(
  transaction: Transaction,
  status: Status,
  { evenIfActive, isSilent, withDescendants: takesAll = false }: ChangeOf<'remove'>,
  { reach, by }: Pick<ChangeContext, 'reach' | 'by'> = {},
): Promise<ChangeResult> {
  if (status.list === 'active' && evenIfActive !== true)
    return wrongState(status, 'WRONG_JOB_STATE', 'and its worker holds it')
  const hasOrder = takesAll && status.children !== undefined
  const error = hasOrder ? reachError(status.id, status.children?.queues, reach) : null
  if (error !== null) return error
  if (hasOrder) giveOrder(transaction, status, 'remove', reachFor(status, reach))
  leaveLetter(transaction, status)
  const job = hasOrder ? { ...status, children: undefined } : status
  await carryOut(transaction, job, {
    type: 'remove',
    isSilent: isSilent === true,
    as: by === undefined ? 'removed' : 'lost',
  })
  return { id: status.id, state: stateOf(status) }
}

async function cancelBelow(
  transaction: Transaction,
  status: Status,
  { sparesRunning }: ChangeOf<'cancel'>,
  reach: ChangeContext['reach'],
): Promise<ChangeResult> {
  const { id, children } = status
  if (children === undefined) return { id, count: 0 }
  const error = reachError(status.id, status.children?.queues, reach)
  if (error !== null) return error
  if (sparesRunning) giveOrder(transaction, status, 'removeWaiting', reachFor(status, reach))
  else await cancel(transaction, status, reach)
  return { id, count: childCount(children) }
}

function removeAll(transaction: Transaction, given: ChangeOf<'removeAll'>): Promise<ChangeResult> {
  return forOldest(transaction, given, async status => {
    if (
      given.unlessField !== undefined &&
      Object.hasOwn(status.fields ?? {}, given.unlessField) &&
      status.fields![given.unlessField] !== ''
    )
      return false
    leaveLetter(transaction, status)
    await carryOut(transaction, status, { type: 'remove', isSilent: true, as: 'cleaned' })
    return true
  })
}

/** `count` in its result: the jobs of the state that it has not come to look at, and that may be meant too. */
async function forOldest(
  transaction: Transaction,
  {
    state,
    before = Number.POSITIVE_INFINITY,
    limit = TRACKED_LIMITS.page,
    from = 0,
    ...filter
  }: ChangeOf<'moveAll'>,
  act: (status: Status) => boolean | Promise<boolean>,
): Promise<ChangeResult> {
  const { table } = transaction.store
  const lists = listsOf(state)
  const isByEnd = state === 'completed' || state === 'failed'
  const total = isByEnd
    ? table.countUpTo(state, before)
    : lists.reduce((sum, list) => sum + table.count(list), 0)
  const ids: string[] = []
  let seen = from
  for (const row of pageOf(table, lists, { from, limit: Math.max(0, Math.min(SCANNED_MAX, total - from)) })) {
    if (ids.length === limit || (seen > from && transaction.isHalfFull)) break
    seen += 1
    const status = await transaction.statusAt(row)
    if (status === undefined || stateOf(status) !== state || (!isFinished(status) && status.addedAt > before))
      continue
    if (filter.isInBackoff === !isInBackoff(status, transaction.now) || !(await act(status))) continue
    ids.push(status.id)
    transaction.reserve(3 * status.id.length + FOLLOW_UP_BYTES)
  }
  return { ids, count: Math.max(0, total - seen), passed: seen - ids.length }
}
