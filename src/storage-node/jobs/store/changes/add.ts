// Adds a job, unless it is a duplicate: its id is taken, or its deduplication note exists.

import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { tooLargeFor } from 'dmq-wire/rest/status-limits'
import type { KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import { contentBytes } from '../../../../shared/protocol/kafka/records.ts'
import { delayedRecordOf, reservationOf } from '../../log/id-holders.ts'
import { keyBytesOf } from '../../log/job-keys.ts'
import type { Parent } from '../../rules/family.ts'
import { branchBelow } from '../../rules/family.ts'
import { ASIDE_PREFIX, partsIdOf, runIdOfJob } from '../../rules/names.ts'
import type { Status } from '../../rules/status.ts'
import { firstAvailableAt, isScheduled, stateOf } from '../../rules/status.ts'
import { successorOf } from '../find-job.ts'
import { sendError } from '../keys/key-cap.ts'
import { isOwnHeader } from '../own-headers.ts'
import type { Store } from '../store.ts'
import type { StoredNote, Transaction } from '../transaction.ts'
import type { ChangeContext } from './children.ts'
import { descendantsError, withDescendants } from './children.ts'
import { takeId } from './reservations.ts'
import { asAside, dropSuccessorOf, replace } from './set-aside.ts'
import {
  byClusterClock,
  carryOut,
  dataOfJob,
  dueAtOf,
  fieldsError,
  keyHashOf,
  refusal,
  timeError,
} from './steps.ts'

export type QueueLimits = Pick<Store, 'queue' | 'jobBytesMax' | 'rules'>

export function sizeError(
  { queue, jobBytesMax }: QueueLimits,
  id: string,
  data: KeyAndValue,
): ChangeResult | null {
  const bytes = contentBytes(data) + 3 * keyBytesOf('data', id)
  return bytes <= jobBytesMax
    ? null
    : refusal('MESSAGE_TOO_LARGE', tooLargeFor(queue, 'the job', bytes, jobBytesMax))
}

export function keyError(
  { rules }: Pick<QueueLimits, 'rules'>,
  { priority = 0 }: { priority?: number },
): ChangeResult | null {
  return rules.isOrdered && priority > 0
    ? refusal('INVALID_REQUEST', 'the queue has order by key, so a job can have no priority')
    : null
}

/** Returns an error if the job is invalid regardless of the jobs that its queue contains. */
function formError(limits: QueueLimits, job: ChangeOf<'add'>, now: number): ChangeResult | null {
  const own = job.headers?.find(({ name }) => isOwnHeader(name))
  if (own !== undefined)
    return refusal('INVALID_REQUEST', `the header ${own.name} is set by the queue; leave it out`)
  // A null value is allowed when the dead letter of a tombstone is redriven, which brings its run id.
  if (job.value === null && job.past?.runId === undefined)
    return refusal('INVALID_REQUEST', 'the value is null; expected the job')
  if (job.id?.startsWith(ASIDE_PREFIX))
    return refusal(
      'INVALID_REQUEST',
      `the id begins with ${ASIDE_PREFIX}, as only the queue's own do; choose another`,
    )
  if (job.descendants?.length && job.id === undefined)
    return refusal('INVALID_REQUEST', 'a job with children needs an id')
  if (job.reserves !== undefined && job.unless !== undefined)
    return refusal('INVALID_REQUEST', 'give either reserves or unless')
  return (
    timeError({ now }, byClusterClock({ now }, job)) ??
    keyError(limits, job) ??
    fieldsError('event', job.eventFields)
  )
}

/** Validates a descendant in advance, because it reaches its own queue only after its flow is accepted. */
export function newJobError(limits: QueueLimits, job: Descendant, now: number): ChangeResult | null {
  return (
    formError(limits, job, now) ?? fieldsError('job', job.fields) ?? sizeError(limits, job.id, dataOfJob(job))
  )
}

/**
 * `parent` is given if the job is a child. Key limits are then skipped, because they were checked when its
 * flow was added.
 */
export function add(
  transaction: Transaction,
  job: ChangeOf<'add'>,
  context: ChangeContext,
  parent?: Parent,
): ChangeResult {
  const { takeRows, staged } = context
  const descendants = job.descendants?.length ? job.descendants : undefined
  const { reserves } = job
  const when = byClusterClock(transaction, job)
  const error = formError(transaction.store, job, transaction.now)
  if (error !== null) return error

  const number = transaction.count('lastId')
  let id = job.id?.toWellFormed() ?? `${number}`
  if (job.id === undefined) while (transaction.status(id) !== undefined) id = `${transaction.count('lastId')}`
  const known = job.id === undefined ? undefined : transaction.status(id)
  const predecessor = known !== undefined && !isReplaced(known, job) ? known : undefined
  if (predecessor !== undefined && isNamedByPosition(predecessor) && reserves !== undefined)
    return refusal(
      'JOB_ID_TAKEN',
      `the id ${JSON.stringify(id)} names the job of the event with that partition and offset. Choose ids of another form, such as order-${id}`,
    )
  if (predecessor !== undefined && !(parent === undefined && isDebounced(job))) {
    // The sender may be repeating a flow that has not reached all its queues yet, and must wait for that.
    if (descendants !== undefined && predecessor.children !== undefined)
      transaction.effects.add('family', predecessor.children.number)
    return duplicate(transaction, id, job)
  }
  const isUnique = reserves !== undefined && reserves !== 'no'
  const heeded = isUnique ? reservationOf(id) : job.unless?.note
  const note = heeded === undefined ? undefined : transaction.note(heeded)
  const isOwn = parent !== undefined && note?.runId !== undefined && note.runId === job.past?.runId
  const holder = isOwn ? undefined : note
  if (isUnique ? isTaken(transaction, id, holder) : holder !== undefined)
    return duplicate(transaction, id, job, isUnique && holder ? { ...holder, value: id } : holder)

  const data = dataOfJob(job)
  const { name, priority = 0, addedAt = transaction.now, unless } = job
  const { attempts: attemptsMax, backoff, keepCompleted, keepFailed } = job
  const status: Status = {
    id,
    serial: transaction.nextSerial,
    isUntilDone: reserves === 'untilDone' || undefined,
    name,
    keyHash: keyHashOf(job.key),
    list: 'ready',
    turn: 0,
    priority,
    addedAt,
    availableAt: firstAvailableAt(addedAt, transaction.now),
    // A time in the past makes the job due at once, but is still recorded as its due time.
    firstDueAt: descendants === undefined ? when.deliverAt : undefined,
    dataAt: 0,
    revision: 0,
    run: '',
    runId: job.past?.runId,
    attempts: job.past?.attempts ?? 0,
    starts: job.past?.starts ?? 0,
    progress: job.past?.progress,
    stalls: 0,
    attemptsMax,
    backoff,
    keepCompleted,
    keepFailed,
    note: unless?.note,
    reservesMs: typeof reserves === 'number' ? reserves : undefined,
    parent,
    fields: job.fields,
  }
  const refused =
    fieldsError('job', job.fields) ??
    sizeError(transaction.store, id, data) ??
    (parent === undefined && !context.isSuccessor
      ? sendError(transaction, job, predecessor ? successorOf(transaction, predecessor) : known)
      : null) ??
    (descendants ? descendantsError(transaction, null, descendants, context) : takeRows(1))
  if (refused !== null) return refused

  if (predecessor !== undefined) dropSuccessorOf(transaction, predecessor)
  else if (known !== undefined) replace(transaction, known, status.runId)
  if (reserves === 'no') takeId(transaction, id)
  if (unless !== undefined) {
    const expiresAt = unless.forMs === undefined ? null : transaction.now + unless.forMs
    transaction.setNote(unless.note, { name: unless.note, value: id, expiresAt, sortKey: null })
  }
  const fields = job.eventFields
  transaction.emit({ event: 'added', id, ...(name !== undefined && { name }), ...(fields && { fields }) })
  const { key, bullmqQueue } = job
  const family =
    descendants &&
    withDescendants(
      transaction,
      { id, runId: runIdOfJob(status), key, bullmqQueue, branch: branchBelow(parent), children: undefined },
      descendants,
      staged,
    )
  if (family !== undefined)
    transaction.store.keys.expected.expect(transaction, key, family.number, descendants!)
  const children = family && { ...family, delayMs: when.delayMs, deliverAt: when.deliverAt }
  const stored = {
    ...status,
    dataAt: transaction.addPart('data', partsIdOf(status), data),
    ...(children && { children }),
  }
  const reason = job.past?.failure
  const dueAt = dueAtOf(transaction, when)
  if (predecessor !== undefined) addSuccessor(transaction, predecessor, stored, dueAt ?? transaction.now)
  else
    carryOut(
      transaction,
      stored,
      reason === undefined ? { type: 'add', dueAt, lifo: job.lifo } : { type: 'fail', reason },
    )
  return children === undefined ? { id } : { id, runId: runIdOfJob(stored) }
}

/**
 * Returns true if the job's id is the partition and offset of its event. No sender has chosen that id, so a
 * send with the same id is a different job and not a duplicate.
 */
function isNamedByPosition({ id, origin }: Status): boolean {
  return origin === `@${id}`
}

/**
 * Returns true for a delayed send without `unique`. Such a send is not a duplicate, because the job that has
 * its id may already have read the data whose change caused this send.
 */
function isDebounced(job: ChangeOf<'add'>): boolean {
  const isDelayed = (job.delayMs ?? 0) > 0 || job.deliverAt !== undefined
  return isDelayed && job.reserves === 'no' && !job.descendants?.length
}

function addSuccessor(transaction: Transaction, { id }: Status, job: Status, dueAt: number): void {
  const next = asAside(transaction, { ...job, isSuccessor: true })
  transaction.put({ ...transaction.status(id)!, successor: next.id })
  carryOut(transaction, next, { type: 'add', dueAt })
}

/**
 * Returns true if a reservation or a delayed record keeps a unique job from taking the id. The caller has
 * already checked that any job with this id may be replaced.
 */
function isTaken({ store, now }: Transaction, id: string, reservation: StoredNote | undefined): boolean {
  const reservedUntil = reservation === undefined ? 0 : (reservation.expiresAt ?? Number.POSITIVE_INFINITY)
  return reservedUntil > now || delayedRecordOf(store.queueLog, id) !== undefined
}

/**
 * Reports a duplicate. `holder` is the note that blocks the job, and is omitted if a job with the same id
 * blocks it.
 */
function duplicate(
  transaction: Transaction,
  id: string,
  { eventFields }: ChangeOf<'add'>,
  holder?: StoredNote,
): ChangeResult {
  if (holder === undefined) {
    transaction.emit({ event: 'duplicated', id })
    return { id, duplicateOf: 'id' }
  }
  transaction.emit({
    event: 'duplicated',
    id: holder.value,
    duplicateOf: holder.name,
    fields: { ...eventFields, id },
  })
  return { id: holder.value, duplicateOf: 'note' }
}

function isReplaced(known: Status, { replaces = [] }: ChangeOf<'add'>): boolean {
  return replaces.some(state => state === stateOf(known)) && (known.list !== 'delayed' || isScheduled(known))
}
