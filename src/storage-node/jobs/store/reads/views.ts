// Builds the views of jobs that clients read.

import type { Soon } from 'dmq-wire/base/soon'
import type {
  EventsAnswer,
  JobEvent,
  Note,
  ReadAnswer,
  ReadBody,
  TrackedCounts,
} from 'dmq-wire/rest/job-read-schemas'
import { contentOf } from 'dmq-wire/rest/record-line'
import { STATUS_LIMITS, WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { ChildName } from '../../rules/family.ts'
import { droppedNotice, shownLineCount } from '../../rules/job-log.ts'
import { runIdOfJob } from '../../rules/names.ts'
import { isCancelled, listOf, type State, type Status, stateOf } from '../../rules/status.ts'
import type { List, Row, StatusTable } from '../../rules/table/status-table.ts'
import { minutesOf } from '../changes/minute-counts.ts'
import { resultIn } from '../changes/results.ts'
import { jobIn } from '../changes/steps.ts'
import { stepsOf } from '../durable/stored-steps.ts'
import { jobMeantBy, jobOf, jobOfRun } from '../find-job.ts'
import type { Store } from '../store.ts'
import type { StoredEvents, StoredNote } from '../transaction.ts'

const PAGE = 100
/** A listing is cut off when it reaches about this size. */
export const LISTED_BYTES = 4 * 1024 * 1024
const EVENT_RECORDS_AT_ONCE = 256
const EVENTS_AT_ONCE = 2_000

/** Each line of a job's log is a record, and `before` is the offset of the previous line. */
export type StoredLine = { readonly line: string; readonly before: number }

export function viewOf(status: Status, lock: number | null = null): JobStatus {
  const { id, name = null, priority, addedAt, attempts, starts, stalls, log, parent, children } = status
  const state = stateOf(status)
  const view: JobStatus = {
    id,
    name,
    state: state === WAITING_CHILDREN ? 'delayed' : state,
    priority: status.skippedPriority ?? priority,
    addedAt,
    dueAt: (status.isSuccessor ? status.firstDueAt : status.dueAt) ?? null,
    startedAt: status.startedAt ?? null,
    finishedAt: status.finishedAt ?? null,
    attempts,
    attemptsMax: status.attemptsMax ?? null,
    starts,
    stalls,
    worker: status.worker ?? null,
    position: status.position ?? null,
    lock,
    progress: status.progress ?? null,
    result: status.result ?? null,
    failures: (status.failures ?? []) as JobStatus['failures'],
    logLines: shownLineCount(log),
    fields: status.fields ?? {},
  }
  if (status.formerId !== undefined) view.givenId = status.formerId
  if (status.resultError !== undefined) view.resultError = status.resultError
  if (status.postponed !== undefined) view.postponed = status.postponed
  if (status.steps !== undefined) view.stepCount = status.steps.count
  if (status.wait !== undefined) view.wait = status.wait as NonNullable<JobStatus['wait']>
  if (isCancelled(status)) view.isCancelled = true
  if (parent !== undefined) view.parent = { ...childNameOf(parent), link: parent.token }
  if (children !== undefined) {
    const { open, completed, ignored, failed, waits, failure } = children
    view.children = { isWaiting: state === WAITING_CHILDREN, open, completed, ignored, failed, waits }
    if (failure !== undefined) view.children.failure = childNameOf(failure)
  }
  return view
}

export function childNameOf({ queue, id, bullmqQueue }: ChildName): {
  queue: string
  id: string
  bullmqQueue?: string
} {
  return { queue, id, ...(bullmqQueue !== undefined && { bullmqQueue }) }
}

export async function viewWithResult(store: Store, status: Status): Promise<JobStatus> {
  const view = viewOf(status)
  view.runId = runIdOfJob(status)
  if (status.holdsKey && store.rules.deadHoldsKey) view.holdsKey = true
  const { lanes } = store.keys
  lanes?.wake()
  const row = lanes && store.rowOf('status', status.id)
  if (row != null && lanes!.isBlocked(row)) {
    view.waitsForKey = true
    const { limitedBy } = lanes!.get(row.keyHash!)!
    if (limitedBy !== null) view.keyLimitedBy = limitedBy
  }
  return status.resultAt === undefined
    ? view
    : { ...view, result: (await resultIn(store, status.resultAt)) ?? null }
}

export function countOf(table: StatusTable, state: State): number {
  return table.count(listOf(state))
}

export async function countsOf(store: Store): Promise<TrackedCounts> {
  const { completed: completedTotal, failed: failedTotal } = await store.counters()
  const count = (state: State): number => countOf(store.table, state)
  return {
    delayed: count('delayed'),
    prioritized: count('prioritized'),
    waiting: count('waiting'),
    active: count('active'),
    completed: count('completed'),
    failed: count('failed'),
    completedTotal,
    failedTotal,
    ...(count(WAITING_CHILDREN) > 0 && { waitingChildren: count(WAITING_CHILDREN) }),
  }
}

type Span = { readonly from?: number; readonly limit?: number; readonly isReversed?: boolean }

/** Returns one page of a list. With `isReversed`, the pages run backwards from the end of the list. */
export function pageOf(
  table: StatusTable,
  list: List,
  { from = 0, limit = PAGE, isReversed = false }: Span,
): Row[] {
  const first = isReversed ? table.count(list) - from - limit : from
  const rows = table.slice(list, first, first + limit)
  return isReversed ? rows.reverse() : rows
}

export async function read(store: Store, body: ReadBody): Promise<ReadAnswer> {
  store.queueLog.followStart()
  const { table } = store
  const { lastId } = await store.counters()
  const counts = await countsOf(store)
  const rows = body.page
    ? pageOf(table, listOf(body.page.state), body.page)
    : [
        ...(body.ids ?? []).map(id => (body.withNamesakes ? { meant: id } : store.rowOf('status', id))),
        ...(body.runIds ?? []),
      ]
  const answer: ReadAnswer = {
    counts,
    lastId,
    now: store.queueLog.now,
    sortedNoteCount: table.count('sortedNotes'),
    jobs: [],
  }
  if (body.priorities !== undefined)
    answer.priorities = body.priorities.map(priority => countWith(table, priority))

  if (body.dueBy !== undefined) answer.due = table.countUpTo('delayed', body.dueBy)

  let bytes = 0
  for (const row of rows) {
    // Compaction may remove a record that has been replaced during this read.
    const status = await (typeof row === 'string'
      ? store.read(reader => jobOfRun(reader, row))
      : row !== undefined && 'meant' in row
        ? jobMeantBy(store, row.meant, body.withSuccessors)
        : store.statusAt(row && table.get(row.id)))
    const view = status && {
      ...(await viewWithResult(store, status)),
      ...(body.withData && { data: await dataOf(store, status) }),
    }
    if (view !== undefined || body.page === undefined) answer.jobs.push(view ?? null)
    bytes += view === undefined ? 0 : JSON.stringify(view).length
    if (bytes >= LISTED_BYTES) break
  }
  const named = (which: NonNullable<ReadBody['log']>): Soon<Status | undefined> =>
    body.withNamesakes === true && which.id !== undefined && which.runId === undefined
      ? jobMeantBy(store, which.id)
      : store.read(reader => jobOf(reader, which))
  if (body.log !== undefined) answer.log = await logOf(store, await named(body.log))
  if (body.steps !== undefined) answer.steps = await stepsOf(store, await named(body.steps))
  const noteRows = body.sortedNotes
    ? pageOf(table, 'sortedNotes', body.sortedNotes)
    : body.notes?.map(name => store.rowOf('note', name))
  if (noteRows !== undefined) answer.notes = await notesAt(store, noteRows)
  const metrics = body.metrics && (await minutesOf(store, body.metrics))
  if (metrics !== undefined) answer.metrics = metrics
  return answer
}

function countWith(table: StatusTable, priority: number): number {
  if (priority === 0) return countOf(table, 'waiting')
  return table.countUpTo('prioritized', priority) - table.countUpTo('prioritized', priority - 1)
}

async function dataOf(store: Store, { dataAt }: Status): Promise<NonNullable<JobStatus['data']>> {
  const { key, value, headers } = jobIn(await store.recordAt(dataAt))
  return {
    key: contentOf(key),
    value: contentOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: contentOf(value) })),
  }
}

export async function logOf(store: Store, status: Status | undefined): Promise<string[]> {
  const { first = 0, end = 0, lastAt = 0, dropped } = status?.log ?? {}
  const lines: string[] = []
  for (let offset = lastAt; lines.length < end - first;) {
    const value = (await store.recordAt(offset))?.value
    if (value == null) break
    const stored: StoredLine = JSON.parse(value.toString())
    lines.push(stored.line)
    offset = stored.before
  }
  if (dropped !== undefined) lines.push(droppedNotice(dropped, STATUS_LIMITS))
  return lines.reverse()
}

async function notesAt(store: Store, rows: readonly (Row | undefined)[]): Promise<(Note | null)[]> {
  const notes: (Note | null)[] = []
  let length = 0
  for (const row of rows) {
    const note = await store.valueAt<StoredNote>(row)
    notes.push(
      note !== undefined && (note.expiresAt ?? Number.POSITIVE_INFINITY) > store.queueLog.now ? note : null,
    )
    length += note?.value.length ?? 0
    if (length >= LISTED_BYTES) break
  }
  return notes
}

/**
 * Returns the committed job events after a cursor. A cursor is the number of a record of events, and the
 * index of an event in that record. A cursor without an index points past the record's last event.
 */
export async function eventsAfter(store: Store, cursor: string | null): Promise<EventsAnswer> {
  const { table, queueLog } = store
  const { lastEvents } = await store.counters()
  const { highWatermark } = queueLog.hosted
  if (cursor === null) {
    const uncommitted = pageOf(table, 'events', { limit: EVENT_RECORDS_AT_ONCE, isReversed: true }).filter(
      row => row.offset >= highWatermark,
    )
    return { events: [], next: `${lastEvents - uncommitted.length}`, hasGap: false }
  }
  const [number = 0, index = Number.POSITIVE_INFINITY] = cursor.split('-').map(Number)
  // A cursor beyond the last record means that the queue log was recreated or restored.
  const isForeign = number > lastEvents
  let expected = isForeign ? 1 : Number.isFinite(index) ? number : number + 1
  const from = table.countUpTo('events', expected - 1)
  const rows = table.slice('events', from, from + EVENT_RECORDS_AT_ONCE)
  const answer: EventsAnswer = { events: [], next: isForeign ? '0' : cursor, hasGap: isForeign }
  if (rows.length === 0 && expected <= lastEvents)
    return { events: [], next: `${lastEvents}`, hasGap: isForeign || lastEvents > number }

  let length = 0
  for (const row of rows) {
    if (row.offset >= highWatermark || length >= LISTED_BYTES / 4 || answer.events.length >= EVENTS_AT_ONCE)
      break
    const value = (await store.recordAt(row.offset))?.value
    if (value == null) continue
    if (row.sortKey > Math.max(expected, number + 1)) answer.hasGap = true
    const { at, events }: StoredEvents = JSON.parse(value.toString())
    const first = row.sortKey === number && !isForeign ? index + 1 : 0
    for (let i = first; i < events.length; i++) {
      const { resultAt, run, ...facts } = events[i]!
      const event: JobEvent = { cursor: `${row.sortKey}-${i}`, at, ...facts }
      if (run !== undefined) {
        event.addedAt = run[0]
        event.runId = runIdOfJob({ id: facts.givenId ?? facts.id!, addedAt: run[0], serial: run[1] })
      }
      const result = resultAt === undefined ? undefined : await resultIn(store, resultAt)
      // Report a gap if the result is gone. Without it, the event would suggest that the handler returned
      // nothing.
      if (resultAt !== undefined && result === undefined) answer.hasGap = true
      else answer.events.push(result === undefined ? event : { ...event, result })
      length += result?.length ?? 0
    }
    answer.next = `${row.sortKey}`
    expected = row.sortKey + 1
    length += value.length
  }
  return answer
}
