// The id of a unique job stays reserved after its status is gone, so a note holds it.

import type { Status } from '../../queues/tracked/status.ts'
import type { Transaction } from './transaction.ts'

export const RESERVATIONS = 'unique '

/** Returns the name of the note that reserves this id. */
export function reservationOf(id: string): string {
  return RESERVATIONS + id
}

/**
 * Reserves the id of a job that gets a run, and returns its status. The time begins with the first run that is due. Until then
 * the note has no end and goes with the job, but it takes its room already: a job that becomes due cannot be refused.
 */
export function reserve(transaction: Transaction, status: Status): Status {
  const { id, reservesMs, dueAt } = status
  if (reservesMs === undefined) return status
  const name = reservationOf(id)
  const expiresAt = dueAt === undefined ? transaction.now + reservesMs : null
  transaction.setNote(name, { name, value: id, expiresAt, sortKey: null })
  return dueAt === undefined
    ? { ...status, note: undefined, reservesMs: undefined }
    : { ...status, note: name }
}

export async function free(transaction: Transaction, id: string): Promise<void> {
  const name = reservationOf(id)
  if ((await transaction.note(name)) !== undefined) transaction.setNote(name, null)
}
