// Pages of a queue's jobs. The leader reads them, and the node that was asked applies the filter.

import { DmqError } from 'dmq-wire/base/errors'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { PHASES_OF } from 'dmq-wire/rest/job-phases'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { ListedStatus } from '../../../shared/protocol/peers/listed-status.ts'
import { shownRecord } from '../../delivery/shown-record.ts'
import type { JobTest, Searched } from '../store/job-filter.ts'
import { type QueueJobs, VALUE_BYTES } from './queue-jobs.ts'

/** A request ends after this time, also if its page is short. */
export const SEARCH_MS = 5_000
const SEARCH_PAGE = 500
/** Begins the cursor of a list that the leader remembers. */
const WHOLE = 'w.'

export type ListRequest = {
  readonly phases: readonly Phase[]
  readonly filter: JobTest | null
  readonly after: string | undefined
  readonly limit: number
  /** For finished jobs: the oldest come first, from this sequence number on. */
  readonly fromSequence?: number | undefined
}
export type Listed = ListedStatus & { readonly job: FoundJob }
export type ListPage = { readonly jobs: Listed[]; readonly next: string | null; readonly isComplete: boolean }

/** The cursors of its jobs, and `next`, are those of the whole list. */
type LeaderPage = {
  readonly jobs: ListedStatus[]
  readonly next: string | null
  readonly lacksJobs?: boolean | undefined
}
type PageAsked = {
  readonly after: string | undefined
  readonly limit: number
  readonly valueBytes: number
  readonly keyHash?: number
}

export async function listJobs(queue: QueueJobs, request: ListRequest): Promise<ListPage> {
  const { phases, filter, limit } = request
  const { clock } = queue.access
  // A job can go from one of fewer states to another only by running.
  const isWhole = phases.includes('available') && phases.includes('running')
  const end = clock.monotonic() + SEARCH_MS
  const jobs: Listed[] = []
  let isComplete = true
  let after: string | null | undefined = phases.length === 0 ? null : request.after
  while (after !== null && jobs.length < limit && clock.monotonic() < end) {
    const asked: PageAsked = {
      after,
      // One more tells whether a phase has others.
      limit: filter === null ? limit - jobs.length + Number(!isWhole) : SEARCH_PAGE,
      valueBytes: filter === null ? VALUE_BYTES.listed : VALUE_BYTES.searched,
      ...(filter?.keyHash !== undefined && { keyHash: filter.keyHash }),
    }
    const page: LeaderPage = await (isWhole ? pageOfWhole : pageOfPhase)(queue, request, asked)
    isComplete &&= page.lacksJobs !== true
    const meant = page.jobs
      .map(one => ({ ...one, job: queue.shown(one) }))
      .filter(one => (!isWhole || phases.includes(one.job.phase)) && (filter?.(searchedOf(one)) ?? true))
    const taken = meant.slice(0, limit - jobs.length)
    jobs.push(...(filter === null ? taken : taken.map(shortened)))
    after = taken.length < meant.length ? taken.at(-1)!.cursor : page.next
  }
  const rankOf = ({ job }: Listed): number => PHASES_OF.all.indexOf(job.phase)
  return {
    jobs: isWhole ? jobs.sort((a, b) => rankOf(a) - rankOf(b)) : jobs,
    next: after ?? null,
    isComplete,
  }
}

/** Goes through the phases one after the other. A cursor is the index of a phase, and the leader's place in it. */
async function pageOfPhase(
  queue: QueueJobs,
  { phases, fromSequence }: ListRequest,
  { after = '0:', valueBytes, ...asked }: PageAsked,
): Promise<LeaderPage> {
  const [, index, place] = /^(\d):(\d [-\d.]+ [-\d.]+)?$/.exec(after) ?? []
  const phase = phases[Number(index)]
  if (phase === undefined) throw badCursor()
  const which = { ...asked, phase, after: place ?? null, ...(fromSequence !== undefined && { fromSequence }) }
  const { jobs, next, lacksJobs } = await queue.ask('list', { which, valueBytes })
  const following = Number(index) + 1 < phases.length ? `${Number(index) + 1}:` : null
  return {
    jobs: jobs.map(one => ({ ...one, cursor: `${index}:${one.cursor}` })),
    next: next === null ? following : `${index}:${next}`,
    lacksJobs,
  }
}

/** A cursor is the id of the list, and an index in its selection. */
async function pageOfWhole(
  queue: QueueJobs,
  { phases }: ListRequest,
  { after = `${WHOLE}${queue.access.jobs.leaders.newCall()}.0`, ...asked }: PageAsked,
): Promise<LeaderPage> {
  const [, id, from] = /^w\.([\w-]{1,60})\.(\d{1,9})$/.exec(after) ?? []
  if (id === undefined) throw badCursor()
  const page = await queue.ask('listWhole', { ...asked, id, phases: [...phases], from: Number(from) })
  if (page === 'lost')
    throw new DmqError(
      'SEARCH_INCOMPLETE',
      `this list of the jobs of ${queue.name} cannot go on without missing or repeating some: the queue has another leader now, or the list has rested for too long. Begin it again, or list one state, which can always go on`,
    )
  const cursorAt = (index: string | number): string => `${WHOLE}${id}.${index}`
  return {
    ...page,
    jobs: page.jobs.map(one => ({ ...one, cursor: cursorAt(one.cursor) })),
    next: page.next === null ? null : cursorAt(page.next),
  }
}

function searchedOf({ job, isDecoded }: Listed): Searched {
  const { id, status, partition, offset, reason, record } = job
  return {
    isDecoded,
    id,
    name: status.name,
    position: { partition, offset },
    reason: reason ?? '',
    key: bytesOf(record?.key ?? null),
    value: bytesOf(record?.value ?? null),
    headers: (record?.headers ?? []).map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
}

/** A filter has needed its whole value. */
function shortened(listed: Listed): Listed {
  const { value, isCut } = shownRecord(
    { timestamp: 0, key: null, value: bytesOf(listed.record.value) },
    VALUE_BYTES.listed,
  )
  const record = { ...listed.record, value, isCut: isCut || listed.record.isCut }
  return { ...listed, record, job: { ...listed.job, record } }
}

function badCursor(): DmqError {
  return new DmqError(
    'INVALID_REQUEST',
    'after is not the `next` of a list of jobs. Pass that unchanged, or leave it out',
  )
}
