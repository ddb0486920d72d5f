// Implements BullMQ's bulk changes of the oldest jobs in one state. Each request handles one page.

import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { Status } from '../../rules/status.ts'
import { isCancelled, isFinished, isInBackoff, listOf, stateOf } from '../../rules/status.ts'
import { countOf, pageOf } from '../reads/views.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'
import { move } from './changes.ts'
import { carryOut } from './steps.ts'

/** One request scans at most this many jobs to find those that match. */
const SCANNED_MAX = 10_000

/**
 * These bytes are reserved for each job, because the response is stored too, in case the request is repeated.
 */
const FOLLOW_UP_BYTES = 80

export function moveAll(open: OpenTransaction, given: ChangeOf<'moveAll'>): Promise<ChangeResult> {
  const { skipsPriority = false, leavesChildren = false, fields } = given
  return forOldest(open, given, (transaction, status) => {
    if (status.list === 'active' || isCancelled(status)) return false
    return !move(transaction, status, {
      id: status.id,
      skipsPriority,
      leavesChildren,
      ...(fields && { fields }),
    }).error
  })
}

export function removeAll(open: OpenTransaction, given: ChangeOf<'removeAll'>): Promise<ChangeResult> {
  const { unlessField } = given
  return forOldest(open, given, (transaction, status) => {
    const { fields = {} } = status
    if (unlessField !== undefined && Object.hasOwn(fields, unlessField) && fields[unlessField] !== '')
      return false
    carryOut(transaction, status, { type: 'remove', isSilent: true, as: 'cleaned' })
    return true
  })
}

/**
 * `count` in the result is the number of jobs in the state that were not scanned yet, and that may match too.
 */
async function forOldest(
  open: OpenTransaction,
  {
    state,
    before = Number.POSITIVE_INFINITY,
    limit = STATUS_LIMITS.page,
    from = 0,
    ...filter
  }: ChangeOf<'moveAll'>,
  act: (transaction: Transaction, status: Status) => boolean,
): Promise<ChangeResult> {
  const { table } = open.store
  const isByEnd = state === 'completed' || state === 'failed'
  const total = isByEnd ? table.countUpTo(state, before) : countOf(table, state)
  const ids: string[] = []
  let seen = from
  for (const row of pageOf(table, listOf(state), {
    from,
    limit: Math.max(0, Math.min(SCANNED_MAX, total - from)),
  })) {
    if (ids.length === limit || (seen > from && open.isHalfFull)) break
    seen += 1
    await open.run(transaction => {
      const status = transaction.statusAt(row)
      if (
        status === undefined ||
        stateOf(status) !== state ||
        (!isFinished(status) && (status.startedAt ?? status.addedAt) > before)
      )
        return
      if (filter.isInBackoff === !isInBackoff(status, transaction.now) || !act(transaction, status)) return
      ids.push(status.id)
      transaction.reserve(3 * status.id.length + FOLLOW_UP_BYTES)
    })
  }
  return { ids, count: Math.max(0, total - seen), passed: seen - ids.length }
}
