// The id of a unique job stays reserved after the job is deleted, so the reservation is stored as a note.

import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { reservationOf } from '../../log/id-holders.ts'
import type { Status } from '../../rules/status.ts'
import type { OpenTransaction, StoredNote, Transaction } from '../transaction.ts'

/**
 * Reserves the id of a job that is queued for a run, and returns its new status. The reservation period
 * starts when the job is first due. Until then the note has no expiry and is deleted with the job. It is
 * stored that early to take up its capacity, because a job that becomes due cannot be refused.
 */
export function reserve(transaction: Transaction, status: Status): Status {
  const { id, reservesMs, dueAt, addedAt, parent, runId } = status
  if (reservesMs === undefined) return status
  const name = reservationOf(id)
  const expiresAt = dueAt === undefined ? transaction.now + reservesMs : null
  transaction.setNote(name, {
    name,
    value: id,
    expiresAt,
    sortKey: null,
    addedAt,
    ...(parent && runId && { runId }),
  })
  return dueAt === undefined
    ? { ...status, note: undefined, reservesMs: undefined }
    : { ...status, note: name }
}

/**
 * Deletes the reservation of an id, and cancels any delayed record of the topic with that id. This happens
 * when a job that is not unique takes the id, and when the id is unscheduled.
 */
export function takeId(transaction: Transaction, id: string): void {
  freeId(transaction, id)
  transaction.cancelDelayedRecord(id)
}

export function freeId(transaction: Transaction, id: string): void {
  const name = reservationOf(id)
  if (transaction.note(name) !== undefined) transaction.setNote(name, null)
}

/**
 * The reservation period of a delayed record starts when the record is due, so it moves with the due time.
 */
export function moveReservation(transaction: Transaction, id: string, byMs: number): void {
  const note = transaction.note(reservationOf(id))
  if (note?.expiresAt != null) transaction.setNote(note.name, { ...note, expiresAt: note.expiresAt + byMs })
}

/**
 * Frees the next page of reservations whose period has started. The cursor `from` is an expiry time and not a
 * position in the list, because other rows are added and deleted between two requests.
 */
export async function freeIds(
  transaction: OpenTransaction,
  { before, from = 0 }: ChangeOf<'freeIds'>,
): Promise<ChangeResult> {
  const { store } = transaction
  const pageStart = store.table.countUpTo('notes', from - 1)
  // A page includes all rows that expire at `from`. Otherwise the rows that are not freed could fill every
  // page, and the cursor would never advance.
  const pageEnd = Math.max(pageStart + STATUS_LIMITS.page, store.table.countUpTo('notes', from))
  const expiringEnd = store.table.countUpTo('notes', Number.MAX_SAFE_INTEGER)
  const rows = store.table.slice('notes', pageStart, Math.min(pageEnd + 1, expiringEnd))
  for (const [i, row] of rows.entries()) {
    if (pageStart + i === pageEnd || (!transaction.isEmpty && transaction.isHalfFull))
      return { count: expiringEnd - pageStart - i, passed: Math.ceil(row.sortKey) }
    const note = await store.valueAt<StoredNote>(row)
    if (note?.addedAt !== undefined && note.addedAt <= before) transaction.setNote(note.name, null)
  }
  return { count: 0, passed: from }
}
