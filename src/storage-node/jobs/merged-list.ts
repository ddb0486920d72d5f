import { DmqError } from '../../shared/base/errors.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { NO_PARTITION } from '../../shared/protocol/rest/job-limits.ts'
import type { Phase } from '../../shared/protocol/rest/job-phases.ts'
import { bytesOf } from '../../shared/protocol/rest/record-line.ts'
import { parsedJson } from '../../shared/where/comparison.ts'
import type { JobTest } from '../delivery/job-store/job-filter.ts'
import { shownRecord } from '../delivery/shares/shown-record.ts'
import { searchedOf } from './searched.ts'
import type { Found, PageRequest, SourcePage } from './source.ts'
import { NO_JOBS, type Sources, VALUE_BYTES } from './source.ts'

// Joins the pages of several sources to one list of a queue's jobs.

/** A search ends after this time, and tells where it goes on. */
export const SEARCH_MS = 5_000
export const SEARCH_PAGE = 500

/** `phase`: an index in the phases of the list. `after`: by source; null: from its first job on. false: it has no more. */
type Cursor = { phase: number; after: (string | null | false)[] }

export type ListRequest = {
  readonly phases: readonly Phase[]
  readonly filter: JobTest | null
  readonly after: string | undefined
  readonly limit: number
}

export type FoundPage = {
  readonly jobs: readonly Found[]
  readonly next: string | null
  readonly isComplete: boolean
}

/** Goes through the phases one after the other, so a job that changes its phase meanwhile may be missed or come twice. */
export async function mergedList(
  { topic, letters, schedule, statuses }: Sources,
  { phases, filter, after, limit }: ListRequest,
  clock: Pick<Clock, 'monotonic'>,
): Promise<FoundPage> {
  const sources = [topic, letters, schedule, statuses].map(
    source => async (page: PageRequest) => statuses.addedTo(await source.list(page), page),
  )
  const atStart = (): null[] => sources.map(() => null)
  const cursor = after === undefined ? { phase: 0, after: atStart() } : cursorIn(after, sources.length)
  const end = clock.monotonic() + SEARCH_MS
  const jobs: Found[] = []
  // A job on its way into the topic is in two sources.
  const trackedIds = new Set<string>()
  // So is one whose dead letter has just been written. The letter takes its place.
  const dyingAt = new Map<string, number>()
  let isComplete = true

  while (cursor.phase < phases.length) {
    const phase = phases[cursor.phase]!
    const request = { phase, filter, limit: filter === null ? limit - jobs.length : SEARCH_PAGE }
    const pages = await Promise.all(
      sources.map((read, i) => {
        const own = cursor.after[i]!
        return own === false ? NO_JOBS : read({ ...request, after: own })
      }),
    )
    isComplete &&= pages.every(page => page.isComplete !== false)
    for (const { found, isFiltered } of inOrder(phase, pages, cursor.after)) {
      const id = found.job.status?.id
      if (filter !== null && !isFiltered && !filter(searchedOf(found.job))) continue
      const shown = filter === null ? found : shortened(found)
      const twin = found.letters.length > 0 ? dyingAt.get(recordNameOf(found)) : undefined
      if (twin !== undefined) jobs[twin] = shown
      if (twin !== undefined || (id !== undefined && trackedIds.has(id))) continue
      if (id !== undefined) trackedIds.add(id)
      if (found.job.isDying) dyingAt.set(recordNameOf(found), jobs.length)
      if (jobs.push(shown) === limit) break
    }
    if (cursor.after.every(own => own === false))
      Object.assign(cursor, { phase: cursor.phase + 1, after: atStart() })
    if (jobs.length === limit || clock.monotonic() >= end) break
  }
  const next = cursor.phase < phases.length ? Buffer.from(JSON.stringify(cursor)).toString('base64url') : null
  return { jobs, next, isComplete }
}

function recordNameOf({ job, source, letters }: Found): string {
  const topic = job.partition === NO_PARTITION ? '' : (letters[0]?.letter.topic ?? source.name)
  return `${job.partition}:${job.offset} ${topic}`
}

/** Yields the jobs of these pages, and moves `after` behind each. It ends where a page does whose source has more, since that may come first. */
function* inOrder(
  phase: Phase,
  pages: readonly SourcePage[],
  after: Cursor['after'],
): Generator<{ readonly found: Found; readonly isFiltered: boolean }> {
  const taken = pages.map(() => 0)
  const headOf = (i: number) => pages[i]!.jobs[taken[i]!]
  for (const [i, page] of pages.entries()) if (page.jobs.length === 0) after[i] = page.next ?? false
  for (;;) {
    const open = [...pages.keys()].filter(i => after[i] !== false)
    if (open.length === 0 || open.some(i => headOf(i) === undefined)) return
    const first = open.reduce((best, i) =>
      rankOf(phase, headOf(i)!) < rankOf(phase, headOf(best)!) ? i : best,
    )
    const found = headOf(first)!
    const { jobs, next, isFiltered = false } = pages[first]!
    taken[first]! += 1
    after[first] = taken[first] === jobs.length ? (next ?? false) : found.cursor
    yield { found, isFiltered }
  }
}

/** Of the first jobs of the sources, that with the lowest rank comes next. With one rank, that of the earlier source does. */
function rankOf(phase: Phase, { job }: Found): number {
  if (phase === 'dead') return -(job.diedAt ?? Number.MAX_SAFE_INTEGER)
  return phase === 'scheduled' || phase === 'retrying' ? (job.dueAt ?? 0) : 0
}

/** A search has read the whole value. */
export function shortened(found: Found): Found {
  const { record } = found.job
  if (record === null) return found
  const { value, isCut } = shownRecord(
    { timestamp: 0, key: null, value: bytesOf(record.value) },
    VALUE_BYTES.listed,
  )
  return { ...found, job: { ...found.job, record: { ...record, value, isCut: isCut || record.isCut } } }
}

function cursorIn(text: string, sourceCount: number): Cursor {
  const { phase, after } = Object(parsedJson(Buffer.from(text, 'base64url').toString()))
  const isPlace = (one: unknown): boolean =>
    one === null || one === false || (typeof one === 'string' && /^-?[\d.]+([ :,]-?[\d.]+)*$/.test(one))
  const hasPlaces = Array.isArray(after) && after.length === sourceCount && after.every(isPlace)
  if (Number.isInteger(phase) && phase >= 0 && hasPlaces) return { phase, after }
  throw badCursor()
}

export function badCursor(): DmqError {
  return new DmqError(
    'INVALID_REQUEST',
    'after is not the `next` of a list of jobs. Pass that unchanged, or leave it out',
  )
}
