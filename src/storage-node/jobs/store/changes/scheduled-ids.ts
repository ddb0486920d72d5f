// Any sender may replace, cancel or reschedule a job that is waiting for its first run.

import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import type { MOVE_RESULTS } from '../../../../shared/protocol/peers/job-codes.ts'
import { reservationOf } from '../../log/id-holders.ts'
import { unlessNotReady } from '../../log/not-ready.ts'
import { isDelayedParent } from '../../rules/parent-steps.ts'
import { isScheduled, type Status } from '../../rules/status.ts'
import type { Row } from '../../rules/table/status-table.ts'
import { hasJobsWithSameId, successorOf } from '../find-job.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { remove } from './changes.ts'
import { freeId, takeId } from './reservations.ts'
import { carryOut, dueAtOf } from './steps.ts'

type MoveResult = (typeof MOVE_RESULTS)[number]

/**
 * Removes the scheduled job with this id, or the successor that is waiting to take the id, or a delayed
 * record. It also frees the reservation of the id.
 */
export function unschedule(transaction: Transaction, id: string): ChangeResult {
  const holder = transaction.status(id)
  const job = successorOf(transaction, holder) ?? holder
  const isScheduledJob = job !== undefined && (isOfSenders(job) || isDelayedParent(job, transaction.now))
  if (isScheduledJob) remove(transaction, job, { id: job.id }, { by: 'command' })
  takeId(transaction, id)
  return { id, count: Number(isScheduledJob) }
}

/**
 * Call this after delayed records or tombstones with these ids were appended at `offset`. It frees the ids,
 * and removes the jobs with these ids that are waiting for their first run. Anything written after `offset`
 * is kept, so a batch that is sent again does no harm.
 * Resolves with true if all of that is committed. Returns null if there is nothing to do.
 */
export function giveUpIds(store: Store, ids: Iterable<string>, offset: number): Promise<boolean> | null {
  const isOlder = (row: Row | undefined): row is Row => row !== undefined && row.offset < offset
  const isDelayed = (id: string): boolean => {
    const row = store.table.count('delayed') === 0 ? undefined : store.rowOf('status', id)
    return isOlder(row) && row.list === 'delayed'
  }
  const isReserved = (id: string): boolean => isOlder(store.rowOf('note', reservationOf(id)))
  const held = [...ids].filter(id => isDelayed(id) || isReserved(id) || hasJobsWithSameId(store, id))
  if (held.length === 0) return null
  const writing = store.committed(() =>
    store.writeEach(held, (transaction, id) => {
      const next = successorOf(transaction, transaction.status(id))
      if (next !== undefined && next.dataAt >= 0 && next.dataAt < offset)
        remove(transaction, next, { id: next.id }, { by: 'command' })
      const status = isDelayed(id) ? transaction.status(id) : undefined
      if (status !== undefined && isOfSenders(status)) remove(transaction, status, { id }, { by: 'command' })
      if (isReserved(id)) freeId(transaction, id)
    }),
  )
  return unlessNotReady(
    writing.then(() => true),
    false,
  )
}

/**
 * Changes the due time of a job that is waiting for its first run. `version` is an end offset of the queue
 * log, and the job is only moved if it has not changed since then. A version of -1 skips that check.
 */
export function reschedule(store: Store, id: string, dueAt: number, version: number): Promise<MoveResult> {
  const moving = store.committed(() =>
    store.write((transaction): MoveResult => {
      const holder = transaction.status(id)
      const status = successorOf(transaction, holder) ?? holder
      if (status === undefined || !(isOfSenders(status) || isDelayedParent(status, transaction.now)))
        return 'missing'
      if (version >= 0 && store.rowOf('status', status.id)!.offset >= version) return 'changed'
      if (status.list === 'blocked')
        transaction.put({
          ...status,
          firstDueAt: dueAt,
          children: { ...status.children!, deliverAt: dueAt, delayMs: undefined },
        })
      else carryOut(transaction, status, { type: 'move', dueAt: dueAtOf(transaction, { deliverAt: dueAt }) })
      return 'moved'
    }),
  )
  return unlessNotReady(moving, 'unknown')
}

/**
 * Returns true if any sender may cancel or move this job. The next job of a BullMQ job scheduler needs more
 * permissions, because removing it would end the scheduler.
 */
function isOfSenders(status: Status): boolean {
  return isScheduled(status) && !status.fields?.[NEXT_RUN]
}
