// Decides what becomes of each job of Redis. The application has run on DMQ before the move, and what it has stored there wins.

import {
  type JobScheduler,
  SCHEDULER_ID_LENGTH_MAX,
  schedulerJobId,
  schedulerNoteName,
} from 'dmq-wire/rest/bullmq-schedulers'
import type { Change, ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { keyOf } from '../adding.ts'
import { within } from '../job-json.ts'
import type { Link } from '../link.ts'
import { schedulerNote } from '../schedulers.ts'
import { copyOf, MOVED, successorOf } from './copy-of.ts'
import { reasonIn } from './refused.ts'
import type { Listed, Listing, Source, StoredJob } from './source.ts'

/** A write can depend on 100 notes. Each job may have one, and the move has its own. */
const AT_ONCE = 99

export type Move = { readonly source: Source; readonly link: Link; readonly listing: Listing }

/** `scheduler`: the note of the one whose next run it is. `successor`: that of the job that waits for it. All are stored together. */
export type Copy = {
  readonly job: StoredJob
  readonly add: ChangeOf<'add'>
  readonly scheduler: Change | null
  readonly successor: Change | null
}

/** `copied`: by an earlier call. `superseded`: DMQ has its `jobId`, its deduplication key or its scheduler. `gone`: the id has no job. */
type Verdict =
  | ({ readonly kind: 'new' } & Copy)
  | { readonly kind: 'copied' | 'superseded' | 'gone' }
  | { readonly kind: 'refused'; readonly reason: string }

export type Plan = Listed & Verdict

export function* batchesOf<T>(all: readonly T[]): Generator<T[]> {
  for (let from = 0; from < all.length; from += AT_ONCE) yield all.slice(from, from + AT_ONCE)
}

export function plansOf(move: Move, batch: readonly Listed[]): Promise<Plan[]> {
  const refusal = (error: unknown): Verdict => ({ kind: 'refused', reason: reasonIn(error) })
  return Promise.all(batch.map(async one => ({ ...one, ...(await verdictOn(move, one).catch(refusal)) })))
}

/** BullMQ tells them apart in the same way: only a job scheduler counts its runs. */
export function isOldRepeatable({ fields }: JobScheduler): boolean {
  return fields.ic === undefined
}

export function noteOf(id: string, scheduler: JobScheduler): Change {
  return schedulerNote(within('id of the job scheduler', id, SCHEDULER_ID_LENGTH_MAX), scheduler)
}

/** Returns the schedulers of Redis. `inDmq`: the text of the note that has the same id. */
export async function schedulersOf({
  link,
  listing,
}: Move): Promise<{ id: string; scheduler: JobScheduler; inDmq: string | null }[]> {
  const all = []
  for (const batch of batchesOf([...listing.schedulers]))
    all.push(
      ...(await Promise.all(
        batch.map(async ([id, scheduler]) => ({ id, scheduler, inDmq: await schedulerInDmq(link, id) })),
      )),
    )
  return all
}

async function schedulerInDmq(link: Link, id: string): Promise<string | null> {
  return id.length > SCHEDULER_ID_LENGTH_MAX
    ? null
    : ((await link.note(schedulerNoteName(id)))?.value ?? null)
}

async function verdictOn({ source, link, listing }: Move, listed: Listed): Promise<Verdict> {
  const job = await source.job(listed)
  if (job === null) return { kind: 'gone' }
  const place = await placeOf(link, job)
  if (!('id' in place)) return place

  const { repeatJobKey = '', deduplicationId } = job.json
  const scheduler = listing.schedulers.get(repeatJobKey)
  const isFailed = job.state === 'failed'
  const isNextRun =
    !isFailed && scheduler !== undefined && job.id === schedulerJobId(repeatJobKey, scheduler.next)
  if (isNextRun && (await schedulerInDmq(link, repeatJobKey)) !== null) return { kind: 'superseded' }

  const isKeyTaken = job.holdsKey && (await link.note(keyOf(deduplicationId!))) !== null
  if (isKeyTaken && !isFailed && !isNextRun) return { kind: 'superseded' }

  const takesKey = job.holdsKey && !isKeyTaken && !isNextRun
  const add = copyOf(job, { id: place.id, takesKey, schedulerId: scheduler && repeatJobKey, isNextRun })
  return {
    kind: 'new',
    job,
    add,
    scheduler: isNextRun ? noteOf(repeatJobKey, scheduler) : null,
    successor: takesKey ? successorOf(job) : null,
  }
}

/** A chosen id means the same job in both places. A number from the counter does not, since each place has counted from 1. */
async function placeOf(link: Link, job: StoredJob): Promise<{ readonly id: string } | Verdict> {
  const isCounted = /^[1-9]\d*$/.test(job.id)
  const ids = isCounted ? [job.id, `redis-${job.id}`] : [job.id]
  const known = await Promise.all(ids.map(id => link.status(id)))
  if (known.some(status => status !== null && isCopyOf(job, status))) return { kind: 'copied' }
  const id = ids[known.indexOf(null)]
  if (id !== undefined) return { id }
  return isCounted
    ? { kind: 'refused', reason: `DMQ has other jobs with the ids ${ids.join(' and ')}` }
    : { kind: 'superseded' }
}

function isCopyOf({ id, json }: StoredJob, { fields, addedAt, name }: JobStatus): boolean {
  // Release 0.6 has not marked its copies.
  return fields[MOVED] === undefined ? addedAt === json.timestamp && name === json.name : fields[MOVED] === id
}
