// The id of a unique job stays reserved after its status is gone, so a note holds it.

import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { reservationOf } from '../../log/id-holders.ts'
import type { Status } from '../../rules/status.ts'
import type { OpenTransaction, StoredNote, Transaction } from '../transaction.ts'

/**
 * Reserves the id of a job that gets a run, and returns its status. The time begins with the first run that is due. Until then
 * the note has no end and goes with the job, but it takes its room already: a job that becomes due cannot be refused.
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

/** Frees an id for a job that is not unique, or for none: of its reservation, and of a delayed record of the topic. */
export function takeId(transaction: Transaction, id: string): void {
  freeId(transaction, id)
  transaction.cancelDelayedRecord(id)
}

export function freeId(transaction: Transaction, id: string): void {
  const name = reservationOf(id)
  if (transaction.note(name) !== undefined) transaction.setNote(name, null)
}

/** The time of a delayed record's reservation begins when the record is due, so it moves with that. */
export function moveReservation(transaction: Transaction, id: string, byMs: number): void {
  const note = transaction.note(reservationOf(id))
  if (note?.expiresAt != null) transaction.setNote(note.name, { ...note, expiresAt: note.expiresAt + byMs })
}

/**
 * Frees the next reservations whose time has begun. `from` is a time of expiry and no rank, since other rows of the list come and go
 * between two requests.
 */
export async function freeIds(
  transaction: OpenTransaction,
  { before, from = 0 }: ChangeOf<'freeIds'>,
): Promise<ChangeResult> {
  const { store } = transaction
  const first = store.table.countUpTo('notes', from - 1)
  // All rows of one time are looked at together, or those that stay could fill each page.
  const last = Math.max(first + STATUS_LIMITS.page, store.table.countUpTo('notes', from))
  const end = store.table.countUpTo('notes', Number.MAX_SAFE_INTEGER)
  const rows = store.table.slice('notes', first, Math.min(last + 1, end))
  for (const [i, row] of rows.entries()) {
    if (first + i === last || (!transaction.isEmpty && transaction.isHalfFull))
      return { count: end - first - i, passed: Math.ceil(row.sortKey) }
    const note = await store.valueAt<StoredNote>(row)
    if (note?.addedAt !== undefined && note.addedAt <= before) transaction.setNote(note.name, null)
  }
  return { count: 0, passed: from }
}
