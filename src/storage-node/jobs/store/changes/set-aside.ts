// Passes an id from one job to another. The old job is deleted only if it has completed or its sender
// replaces it. Otherwise it is set aside, which means that it is stored under an id derived from its run id.

import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { assert } from '../../../../shared/base/assert.ts'
import { reservationOf } from '../../log/id-holders.ts'
import { takesIdUntilDone } from '../../log/run-id.ts'
import type { Position } from '../../rules/attempt.ts'
import { ASIDE_PREFIX, givenIdOf, runIdOfJob, withId } from '../../rules/names.ts'
import { idBeside, isFinished, type Status } from '../../rules/status.ts'
import { successorOf } from '../find-job.ts'
import { asideIdOf } from '../job-id.ts'
import type { Transaction } from '../transaction.ts'
import { carryOut, refusal } from './steps.ts'

/**
 * An id is truncated to this length, so that it stays within the limit when a position and a sequence number
 * are appended.
 */
const ID_LENGTH_KEPT = STATUS_LIMITS.idLength - 50

/**
 * Returns a substitute id for a job that was created from a record and cannot have the id that it asked for.
 */
export function idAside(id: string, position: Position): string {
  return idBeside(id.slice(0, ID_LENGTH_KEPT).toWellFormed(), position)
}

/**
 * Frees a job's id for a new job. `runId` is the run id of the new job, if that may be the same job being
 * added again.
 */
export function replace(transaction: Transaction, known: Status, runId?: string): void {
  if (known.list === 'failed' && runIdOfJob(known) !== runId) return setAside(transaction, known)
  dropSuccessorOf(transaction, known)
  carryOut(transaction, known, { type: 'remove', isSilent: true, as: 'lost' })
}

export function dropSuccessorOf(transaction: Transaction, job: Status): void {
  const next = successorOf(transaction, job)
  if (next !== undefined) carryOut(transaction, next, { type: 'remove', isSilent: true, as: 'lost' })
}

/** Returns the job under the id that it has when it is set aside. Nothing is stored yet. */
export function asAside<Job extends Status>(transaction: Transaction, job: Job): Job {
  let runId = runIdOfJob(job)
  // Older releases gave the same run id to some jobs with the same id.
  while (transaction.status(asideIdOf(runId)) !== undefined)
    runId = `${runIdOfJob(job)}.${transaction.count('lastTurn').toString(36)}`
  return withId(runId === runIdOfJob(job) ? job : { ...job, runId }, asideIdOf(runId))
}

export function setAside(transaction: Transaction, job: Status): void {
  assert(isFinished(job), 'only a finished job loses its id')
  transaction.put(moved(transaction, job, asAside(transaction, job)))
}

/** Deletes the job's old row. The caller stores the returned status. */
function moved(transaction: Transaction, before: Status, after: Status): Status {
  transaction.delete(before.id)
  transaction.effects.add('move', { from: before.id, to: after.id })
  return after
}

/**
 * Passes a job's id to its successor. Call this when the job has finished or was deleted. A finished job can
 * still be found by its run id.
 */
export function handOver(transaction: Transaction, before: Status): void {
  const next = successorOf(transaction, before)
  if (next === undefined) return
  const finished = transaction.status(before.id)
  if (finished !== undefined) setAside(transaction, finished)
  // A worker that repeats its acknowledgement of the last attempt now finds the successor under this id, and
  // must get the same response.
  const job = { ...withId(next, before.id), ended: finished?.ended }
  carryOut(transaction, moved(transaction, next, job), { type: 'succeed' })
}

/**
 * Prepares a finished job to run again, and returns the status for the caller to store. The job gets its
 * original id back if no unfinished job has it. Otherwise both jobs run, unless the other one has reserved
 * the id, in which case this returns an error.
 * `keepsRow` is set for BullMQ, which knows jobs only by the ids of their rows, so those must not change.
 */
export function takeBack(transaction: Transaction, job: Status, keepsRow = false): Status | ChangeResult {
  const id = givenIdOf(job)
  // A job that was created from a record may have an id that is too long for a row.
  if (!isFinished(job) || id.length > STATUS_LIMITS.idLength) return job
  const name = reservationOf(id)
  const reservation = transaction.note(name)
  const taken = (): ChangeResult =>
    refusal(
      'JOB_ID_TAKEN',
      `a unique job has taken the id ${JSON.stringify(id)}. Retry this one when that one is finished, or remove it`,
    )
  if (isUntilDone(job) && reservation?.value.startsWith(ASIDE_PREFIX)) return taken()
  if (job.formerId === undefined) return job

  const holder = transaction.status(id)
  if (holder === undefined || isFinished(holder)) {
    if (keepsRow && !isUntilDone(job)) return job
    if (holder !== undefined) setAside(transaction, holder)
    return moved(transaction, job, withId(job, id))
  }
  // If the job that has the id waits behind this one for their key, it cannot finish first, and the two never
  // run at the same time.
  const isAhead = job.holdsKey && transaction.store.rules.deadHoldsKey && holder.keyHash === job.keyHash
  if (!isAhead && (isUntilDone(holder) || reservation !== undefined)) return taken()
  if (!isUntilDone(job) || reservation !== undefined) return job
  // The job runs under another id, so a note reserves the original id until the job has finished.
  transaction.setNote(name, { name, value: job.id, expiresAt: null, sortKey: null })
  return { ...job, note: name }
}

function isUntilDone({ isUntilDone, runId = '' }: Status): boolean {
  return isUntilDone ?? takesIdUntilDone(runId, undefined)
}
