// These helpers are shared by all the ways of changing a job.

import { DELAY_MS_MAX, tooFarAhead } from 'dmq-wire/base/due-time'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { parseDeduplicationId, successorNoteName } from 'dmq-wire/rest/bullmq-deduplication'
import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { jsonBytesAtMost } from '../../../../shared/base/json-size.ts'
import type { KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../../../shared/protocol/kafka/scheduled-record.ts'
import { idHash } from '../../log/id-hash.ts'
import type { Deletion } from '../../rules/life.ts'
import { advance, type Command, outcomeOfWait } from '../../rules/life.ts'
import { partsIdOf, runIdOfJob } from '../../rules/names.ts'
import { isFinished, type Status, stateOf } from '../../rules/status.ts'
import { withoutSteps, withStep } from '../durable/stored-steps.ts'
import { followWait } from '../durable/waiters.ts'
import type { DirectEnd } from '../effects.ts'
import type { NewEvent, Transaction } from '../transaction.ts'
import { noteSettled } from '../version.ts'
import { keepDroppedLock } from './dropped-locks.ts'
import { giveOrder } from './flow-rows.ts'
import { reserve } from './reservations.ts'
import { dropResult, withResultApart } from './results.ts'
import { handOver } from './set-aside.ts'
import { reportDeletion, reportState } from './tell-parent.ts'

export function refusal(code: string, message: string): ChangeResult {
  return { error: { code, message } }
}

export function wrongState(status: Status, code: string, rest: string): ChangeResult {
  const state = stateOf(status)
  return { ...refusal(code, `the job ${JSON.stringify(status.id)} is ${state}, ${rest}`), state }
}

export function unknownJob(id: string): ChangeResult {
  return refusal(
    'UNKNOWN_JOB',
    `the queue has no job with the id ${JSON.stringify(id)}; it may be finished and no longer kept`,
  )
}

/**
 * Returns the key, value and headers of a job as they are stored in its data record. The job's key goes into
 * a header, because the key of that record is derived from the job's id.
 */
export function dataOfJob({
  key = null,
  value,
  headers = [],
}: Pick<ChangeOf<'add'>, 'key' | 'value' | 'headers'>): KeyAndValue {
  const all = key === null ? headers : [...headers, { name: SCHEDULE_HEADERS.key, value: key }]
  return {
    key: null,
    value: bytesOf(value),
    headers: all.map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
}

/** This is the reverse of {@link dataOfJob}. `data` is null if the record was deleted. */
export function jobIn(data: KeyAndValue | null): Required<KeyAndValue> {
  return {
    key: data && headerIn(data, SCHEDULE_HEADERS.key),
    value: data?.value ?? null,
    headers: data?.headers?.filter(({ name }) => name !== SCHEDULE_HEADERS.key) ?? [],
  }
}

/** Returns the due time, or undefined if the job is due now. */
export function dueAtOf(
  { now }: Transaction,
  { delayMs = 0, deliverAt = now + delayMs }: { delayMs?: number; deliverAt?: number },
): number | undefined {
  return deliverAt > now ? deliverAt : undefined
}

const CLOCKS_DIFFER_MS = 2_000

/**
 * Converts `deliverAt` from the sender's clock to the cluster's. A skew under 2 s is taken for network delay,
 * because correcting it would change the order of jobs that are due at the same time.
 */
export function byClusterClock(
  { now }: Pick<Transaction, 'now'>,
  job: Pick<ChangeOf<'add'>, 'delayMs' | 'deliverAt' | 'sentAt'>,
): Pick<ChangeOf<'add'>, 'delayMs' | 'deliverAt'> {
  const { deliverAt, sentAt = now } = job
  return deliverAt !== undefined && Math.abs(now - sentAt) > CLOCKS_DIFFER_MS
    ? { deliverAt: deliverAt + now - sentAt }
    : job
}

export function timeError(
  { now }: Pick<Transaction, 'now'>,
  { delayMs, deliverAt }: { delayMs?: number; deliverAt?: number },
): ChangeResult | null {
  if (delayMs !== undefined && deliverAt !== undefined)
    return refusal('INVALID_REQUEST', 'give either deliverAt or delayMs')
  if ((deliverAt ?? 0) <= now + DELAY_MS_MAX) return null
  return refusal('INVALID_REQUEST', tooFarAhead(deliverAt!))
}

/**
 * Applies one state transition to a job, and stores everything that follows from it. Returns the new status.
 */
export function carryOut(transaction: Transaction, before: Status, command: Command): Status {
  const step = advance(before, command, transaction.nextMoment())
  const { status: next, events } = withResultApart(transaction, step)
  const waited = outcomeOfWait(before, command, next)
  const status = waited === null ? next : withStep(transaction, next, waited)
  followWait(transaction, before, step.isKept ? status : null)
  const hasEnded = !step.isKept || isFinished(status)
  for (const event of events) transaction.emit(hasEnded ? { ...event, ...runOf(status) } : event, status)
  if (isFinished(status) && !isFinished(before)) transaction.count(status.list)
  if (status.postponed !== before.postponed) transaction.effects.add('postponed', status.id)
  if (command.type !== 'lock' && before.claim !== undefined)
    noteDirectEnd(transaction, before, command, status)
  if (status.parent !== undefined && isFinished(status) !== isFinished(before))
    reportState(transaction, status, step.status.result, command.type !== 'move' || !command.leavesChildren)
  if (command.type === 'move' && status.list === 'blocked') giveOrder(transaction, status, 'retry')

  if (!step.isKept)
    forget(
      transaction,
      status,
      command.type === 'remove' ? command.as : command.type === 'cancel' ? 'lost' : 'removed',
    )
  else if (isFinished(status)) {
    if (status.note !== undefined) dropNoteOf(transaction, status)
    transaction.put(
      (status.note ?? status.successor) === undefined
        ? status
        : { ...status, note: undefined, successor: undefined },
    )
    if (step.keep !== undefined) transaction.effects.add('trim', { ...step.keep, list: status.list })
    if (command.type === 'end' && command.keep !== undefined) {
      const { counters, now } = transaction
      const kept = { ...counters.kept, [status.list]: { at: now, ms: command.keep.ms } }
      transaction.counters = { ...counters, kept }
    }
  } else if (status.run === before.run) transaction.put(status)
  else transaction.put(reserve(transaction, status))
  if (status.successor !== undefined && hasEnded) handOver(transaction, status)
  return status
}

/**
 * Identifies the run in the event of a job's end. A client that waits for a job that is not retained has only
 * this event, and the next job with the same id may finish right afterwards.
 */
function runOf(status: Status): Pick<NewEvent, 'run' | 'runId'> {
  const { addedAt, serial, runId } = status
  return runId === undefined && serial !== undefined
    ? { run: [addedAt, serial] }
    : { runId: runIdOfJob(status) }
}

/**
 * Records how an attempt has ended. The job need not be active, because a late worker may end an attempt
 * whose lock has expired.
 */
function noteDirectEnd(transaction: Transaction, before: Status, command: Command, after: Status): void {
  const hasDied = after.list === 'failed' && before.list !== 'failed'
  const outcome = directOutcomeOf(before, command, after)
  if (outcome === null) return
  transaction.effects.add('directEnd', { outcome, hasDied, before })
  if (outcome === 'dropped') keepDroppedLock(transaction, before)
  if (outcome === 'postponed' || outcome === 'dropped') return
  const { allowedAtUs, heldUntil, finished, failed } = transaction.direct
  const isSuccess = outcome === 'accepted'
  transaction.direct = {
    allowedAtUs,
    heldUntil,
    finished: finished + Number(isSuccess),
    failed: failed + Number(!isSuccess),
  }
}

function directOutcomeOf(before: Status, command: Command, after: Status): DirectEnd['outcome'] | null {
  if (command.type === 'expire') return 'expired'
  if (command.type === 'remove' || command.type === 'cancel')
    return before.list === 'active' ? 'dropped' : null
  if (command.type !== 'end') return null
  if (after.list === 'completed') return 'accepted'
  return command.outcome === 'failed'
    ? 'rejected'
    : after.failures === before.failures
      ? 'postponed'
      : 'released'
}

export function keyHashOf(key: Content | undefined): number | undefined {
  return key == null ? undefined : keyHashOfBytes(bytesOf(key)!)
}

export function keyHashOfBytes(key: Uint8Array): number {
  return idHash(key)[0] || 1
}

/** Deletes all records of a job. */
export function forget(transaction: Transaction, status: Status, why: Deletion = 'lost'): void {
  transaction.delete(status.id)
  noteSettled(transaction, status)
  if (status.parent !== undefined) reportDeletion(transaction, status, why)
  if (status.children !== undefined) giveOrder(transaction, status, 'release')
  transaction.deletePart('data', partsIdOf(status))
  dropResult(transaction, status)
  withoutSteps(transaction, status)
  dropLogLines(transaction, status, status.log?.end ?? 0)
  if (status.note !== undefined && dropNoteOf(transaction, status) && !isFinished(status))
    dropSuccessor(transaction, status.note)
}

export function logLineName(status: Status, number: number): string {
  return `${number} ${partsIdOf(status)}`
}

export function dropLogLines(transaction: Transaction, status: Status, before: number): void {
  for (let number = status.log?.first ?? 0; number < before; number++)
    transaction.deletePart('logLine', logLineName(status, number))
}

function dropNoteOf(transaction: Transaction, { id, note: name }: Status): boolean {
  const note = transaction.note(name!)
  const isOwn = note?.value === id && note.expiresAt === null
  if (isOwn) transaction.setNote(name!, null)
  return isOwn
}

/**
 * Deletes the job that BullMQ's deduplication has kept to run after a removed job. Such a job is only added
 * when its predecessor finishes, so after a removal it would run behind a newer job.
 */
function dropSuccessor(transaction: Transaction, key: string): void {
  const id = parseDeduplicationId(key)
  const name = id === null ? null : successorNoteName(id)
  if (name !== null && transaction.note(name) !== undefined) transaction.setNote(name, null)
}

/** Returns the status with these fields merged in, or an error if the fields become too large. */
export function withFields(
  status: Status,
  given: Readonly<Record<string, string>> | undefined,
): Status | ChangeResult {
  if (given === undefined) return status
  const fields = { ...status.fields, ...given }
  return fieldsError('job', fields) ?? { ...status, fields }
}

export function fieldsError(
  of: 'job' | 'event',
  fields?: Readonly<Record<string, string>>,
): ChangeResult | null {
  const length = jsonBytesAtMost(fields) <= STATUS_LIMITS.fieldsLength ? 0 : JSON.stringify(fields).length
  if (length <= STATUS_LIMITS.fieldsLength) return null
  return refusal(
    'MESSAGE_TOO_LARGE',
    `the fields of the ${of} would have ${length} characters; the limit is ${STATUS_LIMITS.fieldsLength}`,
  )
}

export function isRefusal(value: Status | ChangeResult): value is ChangeResult {
  return 'error' in value
}
