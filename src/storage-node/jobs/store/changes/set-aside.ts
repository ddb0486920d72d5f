// How an id passes from one job to another. No job is erased for that but a completed one, or one that its sender replaces.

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

/** Leaves room for a position and a turn within the longest id. */
const ID_LENGTH_KEPT = STATUS_LIMITS.idLength - 50

/** Returns an id for a job that has come as a record, and cannot have its own. */
export function idAside(id: string, position: Position): string {
  return idBeside(id.slice(0, ID_LENGTH_KEPT).toWellFormed(), position)
}

/** Frees the id of a job for a new one. `runId`: of that, if it may be the same job again. */
export function replace(transaction: Transaction, known: Status, runId?: string): void {
  if (known.list === 'failed' && runIdOfJob(known) !== runId) return setAside(transaction, known)
  dropSuccessorOf(transaction, known)
  carryOut(transaction, known, { type: 'remove', isSilent: true, as: 'lost' })
}

export function dropSuccessorOf(transaction: Transaction, job: Status): void {
  const next = successorOf(transaction, job)
  if (next !== undefined) carryOut(transaction, next, { type: 'remove', isSilent: true, as: 'lost' })
}

/** Returns a job that has no row yet as it is when it is set aside. */
export function asAside<Job extends Status>(transaction: Transaction, job: Job): Job {
  let runId = runIdOfJob(job)
  // Older releases have given some jobs with one id the same run id.
  while (transaction.status(asideIdOf(runId)) !== undefined)
    runId = `${runIdOfJob(job)}.${transaction.count('lastTurn').toString(36)}`
  return withId(runId === runIdOfJob(job) ? job : { ...job, runId }, asideIdOf(runId))
}

export function setAside(transaction: Transaction, job: Status): void {
  assert(isFinished(job), 'only a finished job loses its id')
  transaction.put(moved(transaction, job, asAside(transaction, job)))
}

/** Empties the row of a job. The caller stores the result. */
function moved(transaction: Transaction, before: Status, after: Status): Status {
  transaction.delete(before.id)
  transaction.effects.add('move', { from: before.id, to: after.id })
  return after
}

/** To be called when a job with a successor has ended, or is gone. It stays to be found by its run id. */
export function handOver(transaction: Transaction, before: Status): void {
  const next = successorOf(transaction, before)
  if (next === undefined) return
  const finished = transaction.status(before.id)
  if (finished !== undefined) setAside(transaction, finished)
  // A worker that repeats the end of the last attempt finds this job, and must get the same verdict.
  const job = { ...withId(next, before.id), ended: finished?.ended }
  carryOut(transaction, moved(transaction, next, job), { type: 'succeed' })
}

/**
 * Returns a finished job that is to run again, with its id if no unfinished job has that. Else it runs beside that one, unless that one
 * has reserved it. The caller stores the result. `keepsRow`: BullMQ knows jobs only by their rows, so none of those may change.
 */
export function takeBack(transaction: Transaction, job: Status, keepsRow = false): Status | ChangeResult {
  const id = givenIdOf(job)
  // A record may have brought an id that is too long for a row.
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
  // The holder waits behind this job for their key. So it cannot finish first, and the two never run at once.
  const isAhead = job.holdsKey && transaction.store.rules.deadHoldsKey && holder.keyHash === job.keyHash
  if (!isAhead && (isUntilDone(holder) || reservation !== undefined)) return taken()
  if (!isUntilDone(job) || reservation !== undefined) return job
  // Its row does not keep the id taken, so a note does until it has ended.
  transaction.setNote(name, { name, value: job.id, expiresAt: null, sortKey: null })
  return { ...job, note: name }
}

function isUntilDone({ isUntilDone, runId = '' }: Status): boolean {
  return isUntilDone ?? takesIdUntilDone(runId, undefined)
}
