// How a job scheduler of BullMQ is stored: as a sorted note, and one delayed job. The backend writes them, and nodes list and remove them.

import type { Change } from './job-change-schemas.ts'
import type { Note } from './job-read-schemas.ts'
import { NEXT_RUN, STATUS_LIMITS } from './status-limits.ts'
import type { JobStatus } from './status-schemas.ts'

const NOTE = 'scheduler '
const DATE_MAX = 8.64e15

/** The id of each of its jobs has the id of the scheduler, and a time. */
export const SCHEDULER_ID_LENGTH_MAX = STATUS_LIMITS.idLength - 30

/** The text of its note, as JSON. `fields`: those that BullMQ reads, such as `pattern`, `every` and `ic`, the count of its runs. */
export type JobScheduler = {
  readonly next: number
  readonly fields: Readonly<Record<string, string>>
  /** Of the process that has declared it. BullMQ goes by that if a pattern has no `tz`. */
  readonly zone?: string | undefined
  /** The times of its last runs, the newest first. */
  readonly last?: readonly number[] | undefined
}

const LAST_RUNS_MAX = 5

type Interval = { readonly every: number; readonly offset: number; readonly startDate: number }

/** Returns the next time of a scheduler with an interval. One that is late leaves out what it has missed. */
export function nextInInterval(
  { every, offset, startDate }: Interval,
  last: number | undefined,
  now: number,
): number {
  const inPeriod = Math.floor(now / every) * every + offset
  const aligned = inPeriod > now ? inPeriod : inPeriod + every
  if (last !== undefined) return Math.floor(last + every < now ? aligned : last + every)
  return Math.floor(startDate > 0 ? Math.max(startDate, now) : offset > 0 ? aligned : now)
}

/** Undefined: it has a pattern. */
export function nextByInterval({ next, fields }: JobScheduler, now: number): number | undefined {
  const { every, offset = 0, startDate = 0 } = fields
  if (every === undefined) return undefined
  return nextInInterval({ every: +every, offset: +offset, startDate: +startDate }, next, now)
}

/** Returns a scheduler whose job has begun, and that waits for a later one. */
export function movedOn(before: JobScheduler, next: number): JobScheduler {
  const last = [before.next, ...(before.last ?? [])].slice(0, LAST_RUNS_MAX)
  return { ...before, next, last, fields: { ...before.fields, ic: `${Number(before.fields.ic ?? 0) + 1}` } }
}

export function schedulerNoteName(id: string): string {
  return `${NOTE}${id}`
}

export function parseSchedulerId(noteName: string): string {
  return noteName.slice(NOTE.length)
}

export function schedulerJobId(id: string, at: number): string {
  return `repeat:${id}:${at}`
}

/** Null: it is no job scheduler. Any client can write a note with any text. */
export function schedulerIn({ name, value }: Pick<Note, 'name' | 'value'>): JobScheduler | null {
  if (!name.startsWith(NOTE) || name === NOTE || name.length > NOTE.length + SCHEDULER_ID_LENGTH_MAX)
    return null
  try {
    const { next, fields, zone, last = [] } = JSON.parse(value)
    const hasTexts = typeof fields === 'object' && Object.values(fields).every(one => typeof one === 'string')
    const hasTimes = [next, ...last].every(one => typeof one === 'number' && one >= 0 && one <= DATE_MAX)
    if (!hasTexts || !hasTimes) return null
    return { next, fields, ...(typeof zone === 'string' && { zone }), ...(last.length > 0 && { last }) }
  } catch {
    return null
  }
}

/** Returns the changes after which no scheduler waits for this job any more. */
export function releaseOf(job: JobStatus | null): Change[] {
  return job === null ? [] : [{ update: { id: job.id, fields: { [NEXT_RUN]: '' } } }]
}

/** Returns the changes that remove a scheduler. Its next job goes too, unless that is due already. */
export function removalOf(id: string, nextJob: JobStatus | null): Change[] {
  return [
    ...(nextJob?.state === 'delayed' ? [{ remove: { id: nextJob.id } }] : releaseOf(nextJob)),
    { note: { name: schedulerNoteName(id), value: null } },
  ]
}
