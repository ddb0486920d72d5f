// What clients can do with tracked jobs. Each change is judged before any of it is done.

import { DELAY_MS_MAX } from '../../../shared/base/due-time.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { TRACKED_LIMITS, tooLargeFor } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeOf, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { logAfter, shownLineCount } from '../../queues/tracked/job-log.ts'
import {
  endRule,
  isFinished,
  isInBackoff,
  isScheduled,
  listsOf,
  type Status,
  stateOf,
} from '../../queues/tracked/status.ts'
import { idHash } from '../schedule/id-hash.ts'
import { reservationOf } from '../schedule/id-holders.ts'
import { NotNow } from '../schedule/not-now.ts'
import { runIdOf } from '../schedule/run-id.ts'
import { verdictOnId } from '../schedule/unique-rules.ts'
import { end } from './end-attempt.ts'
import { note, publish, removeNotes } from './notes.ts'
import { isOwnHeader } from './own-headers.ts'
import { plainVerdictOf } from './plain-ids.ts'
import { freeId, freeIds } from './reservations.ts'
import {
  carryOut,
  dataRecord,
  dropLogLines,
  dueAtOf,
  fieldsFault,
  isRefusal,
  keepForLetter,
  keyHashOf,
  leaveLetter,
  logLineKey,
  type RoomCheck,
  refusal,
  unknownJob,
  withFields,
  wrongState,
} from './steps.ts'
import { offsetAt, type StoredNote, type Transaction } from './transaction.ts'
import { pageOf, type StoredLine } from './views.ts'

/** One request looks at no more jobs to find those that it means. */
const SCANNED_MAX = 10_000
const CLOCKS_DIFFER_MS = 2_000
const SILENT_REMOVAL = { type: 'remove', isSilent: true } as const

/** The response is stored too, for a repeat of its request. */
const FOLLOW_UP_BYTES = 80

export async function apply(
  transaction: Transaction,
  change: Change,
  noRoom: RoomCheck,
): Promise<ChangeResult> {
  if (change.add) return add(transaction, change.add, noRoom)
  // Jobs are locked at the end of the transaction.
  if (change.take) return {}
  if (change.moveAll)
    return forOldest(
      transaction,
      change.moveAll,
      async status =>
        status.list !== 'active' &&
        !(
          await move(transaction, status, {
            id: status.id,
            skipsPriority: change.moveAll!.skipsPriority ?? false,
            ...(change.moveAll!.fields && { fields: change.moveAll!.fields }),
          })
        ).error,
    )
  if (change.removeAll) return removeAll(transaction, change.removeAll)
  if (change.note) return note(transaction, change.note, noRoom)
  if (change.removeNotes) return removeNotes(transaction, change.removeNotes)
  if (change.freeIds) return freeIds(transaction, change.freeIds)
  if (change.publish) return publish(transaction, change.publish, noRoom)
  if (change.count) {
    transaction.counters = {
      ...transaction.counters,
      lastId: Math.max(change.count.lastId, change.count.onlyRaises ? transaction.counters.lastId : 0),
    }
    return {}
  }

  const { id } = (change.end ?? change.update ?? change.log ?? change.move ?? change.remove)!
  const status = await transaction.status(id.toWellFormed())
  if (status === undefined) return unknownJob(id)
  if (change.move) return move(transaction, status, change.move)
  if (change.remove) return remove(transaction, status, change.remove)
  const { lock } = (change.end ?? change.update ?? change.log)!
  const attempt = lock === undefined ? undefined : { token: lock }
  if (change.end) return timeFault(transaction, change.end) ?? end(transaction, status, attempt, change.end)
  if (attempt !== undefined && endRule(status, attempt) !== 'end')
    return wrongState(status, 'LOCK_LOST', 'and this attempt counts no more')
  return (
    noRoom(false) ??
    (change.update ? update(transaction, status, change.update) : log(transaction, status, change.log!))
  )
}

function timeFault(
  { now }: Transaction,
  { delayMs, deliverAt }: { delayMs?: number; deliverAt?: number },
): ChangeResult | null {
  if (delayMs !== undefined && deliverAt !== undefined)
    return refusal('INVALID_REQUEST', 'give either deliverAt or delayMs')
  if ((deliverAt ?? 0) <= now + DELAY_MS_MAX) return null
  return refusal(
    'INVALID_REQUEST',
    `deliverAt is ${deliverAt}; expected epoch milliseconds within ${DELAY_MS_MAX / 86_400_000} days`,
  )
}

function sizeFault({ store }: Transaction, data: KeyAndValue): ChangeResult | null {
  const bytesMax = store.jobBytesMax
  const bytes = contentBytes(data) + 2 * data.key!.length
  return bytes <= bytesMax
    ? null
    : refusal('MESSAGE_TOO_LARGE', tooLargeFor(store.queue, 'the job', bytes, bytesMax))
}

/** Where keys matter, a job keeps its one record in the queue, and that has its order and counts its attempts. */
function keyFault(
  { store: { rules } }: Transaction,
  { priority = 0, attempts = 0 }: { priority?: number; attempts?: number },
): ChangeResult | null {
  if (rules.runningPerKey === 0 || (priority === 0 && attempts <= rules.deliveriesMax)) return null
  const what = priority > 0 ? 'no priority' : `at most the queue's ${rules.deliveriesMax} attempts`
  return refusal(
    'INVALID_REQUEST',
    `the queue has order by key or a limit for each key, so a job can have ${what}`,
  )
}

async function add(transaction: Transaction, job: ChangeOf<'add'>, noRoom: RoomCheck): Promise<ChangeResult> {
  const own = job.headers?.find(({ name }) => isOwnHeader(name))
  if (own !== undefined)
    return refusal('INVALID_REQUEST', `the header ${own.name} is set by the queue; leave it out`)
  if (job.value === null) return refusal('INVALID_REQUEST', 'the value is null; expected the job')
  const { reserves } = job
  if (reserves !== undefined && job.unless !== undefined)
    return refusal('INVALID_REQUEST', 'give either reserves or unless')
  const when = byClusterClock(transaction, job)
  const fault =
    timeFault(transaction, when) ?? keyFault(transaction, job) ?? fieldsFault('event', job.eventFields)
  if (fault !== null) return fault

  const number = transaction.count('lastId')
  let id = job.id?.toWellFormed() ?? `${number}`
  if (job.id === undefined)
    while ((await transaction.status(id)) !== undefined) id = `${transaction.count('lastId')}`
  const known = job.id === undefined ? undefined : await transaction.status(id)
  if (known !== undefined && !isReplaced(known, job)) return duplicate(transaction, id, job)
  const isUnique = reserves !== undefined && reserves !== 'no'
  const heeded = isUnique ? reservationOf(id) : job.unless?.note
  const holder = heeded === undefined ? undefined : await transaction.note(heeded)
  if (isUnique ? isTaken(transaction, id, holder) : holder !== undefined)
    return duplicate(transaction, id, job, holder)

  const data = dataRecord(id, job)
  const {
    name,
    priority = 0,
    addedAt = transaction.now,
    attempts: attemptsMax,
    backoff,
    keepCompleted,
    keepFailed,
    unless,
  } = job
  const status = withFields(
    {
      id,
      name,
      keyHash: keyHashOf(job.key),
      list: 'ready',
      turn: 0,
      priority,
      addedAt,
      dataAt: 0,
      revision: 0,
      run: '',
      // Its dead letter then says that a retry must take the id again.
      runId:
        reserves === 'untilDone'
          ? runIdOf({ timestamp: transaction.now, offset: number }, idHash(Buffer.from(id))[0], {})
          : undefined,
      isNew: true,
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
    },
    job.fields,
  )
  if (isRefusal(status)) return status
  const refused = sizeFault(transaction, data) ?? noRoom(true)
  if (refused !== null) return refused

  if (known?.isLetterDue) await keepForLetter(transaction, known)
  if (known !== undefined) await carryOut(transaction, known, SILENT_REMOVAL)
  if (reserves !== undefined) transaction.takeId({ id, isUnique })
  if (reserves === 'no') await freeId(transaction, id)
  if (unless !== undefined) {
    const expiresAt = unless.forMs === undefined ? null : transaction.now + unless.forMs
    transaction.setNote(unless.note, { name: unless.note, value: id, expiresAt, sortKey: null })
  }
  const fields = job.eventFields
  transaction.emit({ event: 'added', id, ...(name !== undefined && { name }), ...(fields && { fields }) })
  const stored = { ...status, dataAt: transaction.add(data) }
  const reason = job.past?.failure
  const dueAt = dueAtOf(transaction, when)
  await carryOut(
    transaction,
    stored,
    reason === undefined ? { type: 'add', dueAt } : { type: 'fail', reason },
  )
  return { id }
}

/** For a unique job that may replace the status with its id, if there is one. */
function isTaken(
  { store, markerVerdicts, now }: Transaction,
  id: string,
  reservation: StoredNote | undefined,
): boolean {
  const plain = plainVerdictOf(store.schedule, markerVerdicts, id)
  const reservedUntil = reservation === undefined ? 0 : (reservation.expiresAt ?? Number.POSITIVE_INFINITY)
  const verdict = verdictOnId({ plain, status: undefined, reservedUntil }, now)
  if (verdict === 'unknown') throw new NotNow()
  return verdict === 'duplicate'
}

/** `holder`: the note that keeps the job out. Left out: another job does. */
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

/** Clock skew under 2 s is taken for network delay. To correct it would change the order of jobs that are due at one time. */
function byClusterClock(
  { now }: Transaction,
  job: ChangeOf<'add'>,
): Pick<ChangeOf<'add'>, 'delayMs' | 'deliverAt'> {
  const { deliverAt, sentAt = now } = job
  return deliverAt !== undefined && Math.abs(now - sentAt) > CLOCKS_DIFFER_MS
    ? { deliverAt: deliverAt + now - sentAt }
    : job
}

function isReplaced(known: Status, { replaces = [] }: ChangeOf<'add'>): boolean {
  return replaces.includes(stateOf(known)) && (known.list !== 'delayed' || isScheduled(known))
}

async function update(
  transaction: Transaction,
  before: Status,
  { value, progress, fields }: ChangeOf<'update'>,
): Promise<ChangeResult> {
  const { id } = before
  let status = withFields(before, fields)
  if (isRefusal(status)) return status
  if (value === null) return refusal('INVALID_REQUEST', 'the value is null; expected the job')
  if (value !== undefined) {
    const data = {
      ...dataRecord(id, { value }),
      headers: (await transaction.record(status.dataAt))?.headers ?? [],
    }
    const fault = sizeFault(transaction, data)
    if (fault !== null) return fault
    status = { ...status, dataAt: transaction.add(data), revision: status.revision + 1 }
  }
  transaction.put(progress === undefined ? status : { ...status, progress })
  if (progress !== undefined) transaction.emit({ event: 'progress', id, progress })
  return { id }
}

async function log(
  transaction: Transaction,
  status: Status,
  { line, keep }: ChangeOf<'log'>,
): Promise<ChangeResult> {
  const { id, log: before = { first: 0, end: 0, length: 0, lastAt: 0 } } = status
  const span = logAfter(before, { lineLength: line?.length, keep }, TRACKED_LIMITS)
  const { first, end } = span
  dropLogLines(transaction, status, Math.min(first, before.end))
  let { lastAt } = before
  if (line !== undefined && first < end) {
    const key = logLineKey(id, before.end)
    const valueAt = (base: number): Buffer =>
      Buffer.from(JSON.stringify({ line, before: offsetAt(before.lastAt, base) } satisfies StoredLine))
    lastAt = transaction.add(base => ({ key, value: valueAt(base) }), key.length + valueAt(0).length)
  }
  transaction.put({ ...status, log: first === end ? undefined : { ...span, lastAt } })
  return { id, count: shownLineCount(span) }
}

async function move(
  transaction: Transaction,
  before: Status,
  given: ChangeOf<'move'>,
): Promise<ChangeResult> {
  const { id } = before
  if (given.from !== undefined && !given.from.includes(stateOf(before)))
    return wrongState(before, 'WRONG_JOB_STATE', `and not ${given.from.join(' or ')}`)
  const fielded =
    timeFault(transaction, given) ?? keyFault(transaction, given) ?? withFields(before, given.fields)
  if (isRefusal(fielded)) return fielded
  const { priority = before.skippedPriority ?? before.priority, resets = [] } = given
  const isSkipped = given.skipsPriority === true && priority > 0
  const status = {
    ...fielded,
    priority: isSkipped ? 0 : priority,
    skippedPriority: isSkipped ? priority : undefined,
    attempts: resets.includes('attempts') ? 0 : before.attempts,
    starts: resets.includes('starts') ? 0 : before.starts,
  }

  const hasTime = given.delayMs !== undefined || given.deliverAt !== undefined
  const isWaiting = stateOf(before) === 'waiting' || stateOf(before) === 'prioritized'
  if (given.priority !== undefined && !hasTime && !isWaiting) {
    // It counts when the job waits the next time.
    transaction.put(status)
    return { id, state: stateOf(status) }
  }
  if (before.list === 'active')
    return wrongState(before, 'WRONG_JOB_STATE', 'and cannot be moved until its attempt has ended')
  leaveLetter(transaction, before)
  const moved = await carryOut(transaction, status, { type: 'move', dueAt: dueAtOf(transaction, given) })
  return { id, state: stateOf(moved) }
}

export async function remove(
  transaction: Transaction,
  status: Status,
  { evenIfActive, isSilent }: ChangeOf<'remove'>,
): Promise<ChangeResult> {
  if (status.list === 'active' && evenIfActive !== true)
    return wrongState(status, 'WRONG_JOB_STATE', 'and its worker holds it')
  leaveLetter(transaction, status)
  await carryOut(transaction, status, { type: 'remove', isSilent: isSilent === true })
  return { id: status.id, state: stateOf(status) }
}

function removeAll(transaction: Transaction, given: ChangeOf<'removeAll'>): Promise<ChangeResult> {
  return forOldest(transaction, given, async status => {
    if (
      given.unlessField !== undefined &&
      Object.hasOwn(status.fields ?? {}, given.unlessField) &&
      status.fields![given.unlessField] !== ''
    )
      return false
    leaveLetter(transaction, status)
    await carryOut(transaction, status, SILENT_REMOVAL)
    return true
  })
}

/** `count` in its result: the jobs of the state that it has not come to look at, and that may be meant too. */
async function forOldest(
  transaction: Transaction,
  {
    state,
    before = Number.POSITIVE_INFINITY,
    limit = TRACKED_LIMITS.page,
    from = 0,
    ...filter
  }: ChangeOf<'moveAll'>,
  act: (status: Status) => boolean | Promise<boolean>,
): Promise<ChangeResult> {
  const { table } = transaction.store
  const lists = listsOf(state)
  const isByEnd = state === 'completed' || state === 'failed'
  const total = isByEnd
    ? table.countUpTo(state, before)
    : lists.reduce((sum, list) => sum + table.count(list), 0)
  const ids: string[] = []
  let seen = from
  for (const row of pageOf(table, lists, { from, limit: Math.max(0, Math.min(SCANNED_MAX, total - from)) })) {
    if (ids.length === limit || (seen > from && transaction.isHalfFull)) break
    seen += 1
    const status = await transaction.statusAt(row)
    if (status === undefined || stateOf(status) !== state || (!isFinished(status) && status.addedAt > before))
      continue
    if (filter.isInBackoff === !isInBackoff(status, transaction.now) || !(await act(status))) continue
    ids.push(status.id)
    transaction.reserve(3 * status.id.length + FOLLOW_UP_BYTES)
  }
  return { ids, count: Math.max(0, total - seen), passed: seen - ids.length }
}
