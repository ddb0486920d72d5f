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
export type JobScheduler = { readonly next: number; readonly fields: Readonly<Record<string, string>> }

export function schedulerNoteName(id: string): string {
  return `${NOTE}${id}`
}

export function schedulerIdIn(noteName: string): string {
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
    const { next, fields } = JSON.parse(value)
    const hasTexts = typeof fields === 'object' && Object.values(fields).every(one => typeof one === 'string')
    return hasTexts && typeof next === 'number' && next >= 0 && next <= DATE_MAX ? { next, fields } : null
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
