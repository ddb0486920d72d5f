// The steps that all ways of changing a tracked job share.

import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import { TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeOf, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { isFinished, type Keep, type Status, stateOf, withNewRun } from '../../queues/tracked/status.ts'
import { keyOf, tombstone } from './keys.ts'
import { reserve } from './reservations.ts'
import type { Transaction } from './transaction.ts'

/** Returns why nothing more can be stored now; null: it can. `isNew`: it would take another row. */
export type RoomCheck = (isNew: boolean) => ChangeResult | null

export function refusal(code: string, message: string): ChangeResult {
  return { error: { code, message } }
}

export function unknownJob(id: string): ChangeResult {
  return refusal(
    'UNKNOWN_JOB',
    `the queue has no tracked job with the id ${JSON.stringify(id)}; it may be finished and no longer kept`,
  )
}

/** The record with the key, value and headers of a job. */
export function dataRecord(
  id: string,
  { key = null, value, headers = [] }: Pick<ChangeOf<'add'>, 'key' | 'value' | 'headers'>,
): KeyAndValue {
  const all = key === null ? headers : [...headers, { name: SCHEDULE_HEADERS.key, value: key }]
  return {
    key: keyOf('data', id),
    value: bytesOf(value),
    headers: all.map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
}

/** Undefined: it is due now. */
export function dueAtOf(
  { now }: Transaction,
  { delayMs = 0, deliverAt = now + delayMs }: { delayMs?: number; deliverAt?: number },
): number | undefined {
  return deliverAt > now ? deliverAt : undefined
}

/** Sees to it that the job's run, which has not ended, reaches no worker. */
export function withdraw(transaction: Transaction, status: Status): void {
  if (isFinished(status) || status.list === 'delayed') return
  if (status.position === undefined) transaction.withdrawn.push(status.run)
  else transaction.followUps.push({ ...status.position, type: 'remove' })
}

/** Gives a job a new run, and tells of that. */
export function runAnew(
  transaction: Transaction,
  status: Status,
  dueAt: number | undefined,
  isNew = false,
): Status {
  const turn = transaction.nextTurn()
  const next = reserve(transaction, withNewRun(status, transaction.runOf(turn), turn, dueAt))
  const { id } = status
  transaction.put(next)
  if (dueAt !== undefined) transaction.tell({ event: 'delayed', id, dueAt })
  else transaction.tell(isNew ? { event: 'waiting', id } : { event: 'waiting', id, from: stateOf(status) })
  return next
}

export function withFailure(status: Status, reason: string, now: number): Status {
  const failure = {
    at: now,
    worker: status.worker ?? null,
    reason: reason.slice(0, TRACKED_LIMITS.reasonLength).toWellFormed(),
  }
  return { ...status, failures: [...(status.failures ?? []).slice(1 - TRACKED_LIMITS.failures), failure] }
}

/** `keep` left out: as the job was sent. */
export async function finish(
  transaction: Transaction,
  status: Status,
  list: 'completed' | 'failed',
  keep?: Keep,
): Promise<void> {
  const { id, result, attempts } = status
  const from = stateOf(status)
  const kept = keep ?? (list === 'completed' ? status.keepCompleted : status.keepFailed)
  transaction.count(list)
  if (list === 'failed')
    transaction.tell({
      event: list,
      id,
      from,
      attempts,
      ...(status.attemptsMax !== undefined && { attemptsMax: status.attemptsMax }),
      reason: status.failures?.at(-1)?.reason ?? '',
    })
  else transaction.tell(result === undefined ? { event: list, id, from } : { event: list, id, from, result })
  if (kept?.count === 0) return forget(transaction, status)

  if (status.note !== undefined) await dropNoteOf(transaction, status)
  transaction.put({
    ...status,
    list,
    turn: transaction.nextTurn(),
    finishedAt: transaction.now,
    dueAt: undefined,
    note: undefined,
  })
  if (kept !== undefined) transaction.trims.push({ ...kept, list })
}

/** Deletes all records of a job. */
export async function forget(transaction: Transaction, status: Status): Promise<void> {
  transaction.delete(status.id)
  transaction.add(tombstone(keyOf('data', status.id)))
  dropLogLines(transaction, status, status.log?.end ?? 0)
  if (status.note !== undefined) await dropNoteOf(transaction, status)
}

export function logLineKey(id: string, number: number): Buffer {
  return keyOf('logLine', `${number} ${id}`)
}

export function dropLogLines(transaction: Transaction, { id, log }: Status, before: number): void {
  for (let number = log?.first ?? 0; number < before; number++)
    transaction.add(tombstone(logLineKey(id, number)))
}

async function dropNoteOf(transaction: Transaction, { id, note: name }: Status): Promise<void> {
  const note = await transaction.note(name!)
  if (note?.value === id && note.expiresAt === null) transaction.setNote(name!, null)
}

/** Returns the status with these fields too, or their refusal. */
export function withFields(
  status: Status,
  given: Readonly<Record<string, string>> | undefined,
): Status | ChangeResult {
  if (given === undefined) return status
  const fields = { ...status.fields, ...given }
  return fieldsFault('job', fields) ?? { ...status, fields }
}

export function fieldsFault(
  of: 'job' | 'event',
  fields?: Readonly<Record<string, string>>,
): ChangeResult | null {
  const length = fields === undefined ? 0 : JSON.stringify(fields).length
  if (length <= TRACKED_LIMITS.fieldsLength) return null
  return refusal(
    'MESSAGE_TOO_LARGE',
    `the fields of the ${of} would have ${length} characters; the limit is ${TRACKED_LIMITS.fieldsLength}`,
  )
}

export function isRefusal(value: Status | ChangeResult): value is ChangeResult {
  return 'error' in value
}
