// BullMQ's job schedulers. Each is a sorted note, and has one delayed job. The worker that takes that job adds the next.

import type { IQueueBackend, JobsOptions } from 'bullmq'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { KeyedSemaphore } from 'dmq-wire/base/semaphore'
import {
  type JobScheduler,
  movedOn,
  nextByInterval,
  nextInInterval,
  parseSchedulerId,
  releaseOf,
  removalOf,
  SCHEDULER_ID_LENGTH_MAX,
  schedulerJobId,
  schedulerNoteName,
} from 'dmq-wire/rest/bullmq-schedulers'
import type { Change, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { NEXT_RUN, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { addOf, within } from './job-json.ts'
import type { Conditions, Link } from './link.ts'
import { rangeOf } from './lookups.ts'
import { schedulerTimeTaken, unsupported } from './refusals.ts'

const SLOTS_TRIED = 32

export function schedulerNote(id: string, scheduler: JobScheduler): Change {
  const value = within('job scheduler', JSON.stringify(scheduler), STATUS_LIMITS.noteLength)
  return { note: { name: schedulerNoteName(id), value, sortKey: scheduler.next } }
}

function runOf(id: string, { next, fields }: JobScheduler, given: JobsOptions, now: number): Change {
  const opts = { ...given, jobId: schedulerJobId(id, next), delay: Math.max(0, next - now) }
  const { repeatJobKey: _, ...own } = opts as JobsOptions & { repeatJobKey?: string }
  const add = addOf(
    { name: fields.name!, data: fields.data ?? '{}', opts: own, timestamp: now, repeatJobKey: id },
    opts.jobId,
  )
  return { add: { ...add, fields: { ...add.fields, [NEXT_RUN]: '1' } } }
}

export function schedulers(link: Link, report: (error: unknown) => void) {
  async function find(id: string): Promise<{
    readonly scheduler: JobScheduler | null
    readonly ifNotes: NonNullable<Conditions['ifNotes']>
  }> {
    const name = schedulerNoteName(within('id of the job scheduler', id, SCHEDULER_ID_LENGTH_MAX))
    const value = (await link.note(name))?.value ?? null
    return { scheduler: JSON.parse(value ?? 'null'), ifNotes: [{ name, value }] }
  }

  const asRead = (id: string, job: JobStatus | null) => ({ id, state: job?.state ?? null })

  /** Resolves with the first time from this one on that no job has; null: there is none. `removed`: the job that the new one replaces. */
  async function freeTime(
    id: string,
    first: number,
    every: number,
    removed: string | undefined,
  ): Promise<number | null> {
    // A pattern's time is taken if its job was promoted. Redis then overwrites that job, even while it runs. Here both stay.
    const stepMs = every || (removed === undefined ? 0 : 1)
    for (let at = first, tried = 0; ; at += stepMs, tried++) {
      if (schedulerJobId(id, at) === removed || (await link.status(schedulerJobId(id, at))) === null)
        return at
      if (stepMs === 0 || tried === SLOTS_TRIED) return null
    }
  }

  const calls = {
    async addJobScheduler(id, ofPattern, data, template, given, opts) {
      for (;;) {
        const now = Date.now()
        const { scheduler: before, ifNotes } = await find(id)
        const last = before && (await link.status(schedulerJobId(id, before.next)))
        const isReplaced = last !== null && ['delayed', 'prioritized', 'waiting'].includes(last.state)
        const every = Number(given.every ?? 0)
        const timing = { every, offset: Number(given.offset ?? 0), startDate: Number(given.startDate ?? 0) }
        const sameRhythm = before !== null && Number(before.fields.every) === every ? before.next : undefined
        const wanted =
          every === 0
            ? ofPattern
            : isReplaced && sameRhythm !== undefined
              ? sameRhythm
              : nextInInterval(timing, sameRhythm, now)
        const next = await freeTime(id, wanted, every, isReplaced ? last.id : undefined)
        if (next === null) {
          // The job in the way may be that of another process, which has declared the scheduler since it was read.
          if ((await find(id)).ifNotes[0]!.value !== ifNotes[0]!.value) continue
          throw schedulerTimeTaken(every > 0)
        }

        const { name, tz, limit, pattern, startDate, endDate } = given
        const offset = timing.offset || (isReplaced ? before!.fields.offset : wanted % every || 0)
        const all = {
          name,
          tz,
          limit,
          pattern,
          startDate,
          endDate,
          every: every || undefined,
          offset,
          data,
          opts: JSON.stringify(template),
          ic: before?.fields.ic ?? 1,
        }
        const fields = Object.entries(all).filter(
          ([key, value]) => value != null && (value !== '{}' || key === 'name'),
        )
        const scheduler = {
          next,
          fields: Object.fromEntries(fields.map(([key, value]) => [key, `${value}`])),
          zone: every === 0 && !tz ? new Intl.DateTimeFormat().resolvedOptions().timeZone : undefined,
          last: before?.last,
        }
        const ifJobs = before === null ? [] : [asRead(schedulerJobId(id, before.next), last)]
        const changes = [
          ...(isReplaced ? [{ remove: { id: last.id, isSilent: true } }] : releaseOf(last)),
          schedulerNote(id, scheduler),
          runOf(id, scheduler, opts, now),
        ]
        if ((await link.changeIf('manage', { ifNotes, ifJobs }, changes)) !== null)
          return [schedulerJobId(id, next), Math.max(0, next - now)]
      }
    },

    async updateJobSchedulerNextMillis(id, ofPattern, _data, opts, producerId) {
      for (;;) {
        const now = Date.now()
        const { scheduler: before, ifNotes } = await find(id)
        if (before === null || producerId !== schedulerJobId(id, before.next)) return null
        const next = nextByInterval(before, now) ?? ofPattern
        if (next - now > DELAY_MS_MAX) {
          // An error would keep the present job from running.
          report(
            unsupported(`a next run in over a year, as the job scheduler ${id} has`, 'It ends with this run'),
          )
          return null
        }
        const scheduler = movedOn(before, next)
        const [last, known] = await Promise.all([
          link.status(producerId),
          link.status(schedulerJobId(id, next)),
        ])
        const run = runOf(id, scheduler, opts, now)
        // Its add only tells of the duplicate.
        const changes = known === null ? [...releaseOf(last), schedulerNote(id, scheduler), run] : [run]
        const results: ChangeResult[] | null = await link.changeIf(
          'manage',
          { ifNotes, ifJobs: [asRead(producerId, last), asRead(schedulerJobId(id, next), known)] },
          changes,
        )
        if (results !== null) return known === null ? schedulerJobId(id, next) : null
      }
    },

    async removeJobScheduler(id) {
      for (;;) {
        const { scheduler, ifNotes } = await find(id)
        if (scheduler === null) return 1
        const jobId = schedulerJobId(id, scheduler.next)
        const last = await link.status(jobId)
        const changes = removalOf(id, last)
        if ((await link.changeIf('manage', { ifNotes, ifJobs: [asRead(jobId, last)] }, changes)) !== null)
          return 0
      }
    },

    async getJobScheduler(id) {
      const { scheduler } = await find(id)
      return scheduler === null
        ? [null, null]
        : [Object.entries(scheduler.fields).flat(), `${scheduler.next}`]
    },

    isJobScheduler: async id => (await find(id)).scheduler !== null,
    getJobSchedulerData: async id => (await find(id)).scheduler?.fields ?? {},
    getJobSchedulersCount: async () => (await link.read({})).sortedNoteCount,

    async getJobSchedulersRange(start, end, isAscending) {
      const [first, last] = rangeOf(start, end, (await link.read({})).sortedNoteCount)
      const all: string[] = []
      for (let from = first, count = 1; from < last && count > 0; from += count) {
        const { notes = [] } = await link.read({
          sortedNotes: { from, limit: Math.min(STATUS_LIMITS.page, last - from), isReversed: !isAscending },
        })
        for (const note of notes) if (note !== null) all.push(parseSchedulerId(note.name), `${note.sortKey}`)
        count = notes.length
      }
      return all
    },
  } satisfies Partial<IQueueBackend>

  // A change reads before it writes, and begins again if another came between. So an earlier call could undo a later one.
  const turns = new KeyedSemaphore(1)
  return {
    ...calls,
    addJobScheduler: (id, ...rest) => turns.run(id, () => calls.addJobScheduler(id, ...rest)),
    removeJobScheduler: id => turns.run(id, () => calls.removeJobScheduler(id)),
  } satisfies typeof calls
}
