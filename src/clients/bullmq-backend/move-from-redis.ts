// Copies a queue from Redis. It only reads there. Each job is added under its own id, so a second run finds what the first has done.

import type { IQueueBackend, JobJson, Queue } from 'bullmq'
import { NEXT_RUN, TRACKED_LIMITS } from '../../shared/protocol/rest/tracked-limits.ts'
import type { ChangeOf } from '../../shared/protocol/rest/tracked-schemas.ts'
import { invalid, QueueError, textOf } from '../queue-library/errors.ts'
import { keyOf } from './adding.ts'
import { LINK } from './backend.ts'
import { addOf, delayMsOf, failureFields, priorityOf, within } from './job-json.ts'
import type { Link } from './link.ts'
import { noFlows } from './refusals.ts'
import { schedulerNote } from './schedulers.ts'
import type { Moved } from './types.ts'

const NOTE = 'moved from redis'
const AT_ONCE = 500
/** Each line is a change, and all are made with the job. */
const LOG_LINES = 200
/** The score of a delayed job is its time, and a counter in the lowest bits. */
const SCORE_PER_MS = 0x1000
/** In the order in which jobs move: a worker makes delayed ones due, also in a paused queue. */
const STATES = ['delayed', 'prioritized', 'waiting', 'failed'] as const

/** `lastId`: Redis's counter, when all was copied. `resumes`: the target was paused for this, and is not resumed yet. */
type Progress = {
  readonly resumes: boolean
  readonly done?: { readonly lastId: number; readonly moved: Moved }
}

/** Of the commands that all of BullMQ's clients for Redis have. */
type Redis = {
  get(key: string): Promise<string | null>
  zscore(key: string, member: string): Promise<string | number | null>
}

/** Any queue, whatever the types of its data. */
type AnyQueue = Pick<
  Queue,
  | 'name'
  | 'keys'
  | 'isPaused'
  | 'pause'
  | 'resume'
  | 'getJobCounts'
  | 'getRanges'
  | 'getMeta'
  | 'setGlobalConcurrency'
  | 'setGlobalRateLimit'
> & {
  getBackend(): IQueueBackend
}

type Move = {
  readonly from: AnyQueue
  readonly redis: Redis
  readonly link: Link
  readonly nextRuns: ReadonlySet<string>
}

function refusal(message: string): QueueError {
  return new QueueError('WRONG_QUEUE_STATE', message)
}

/**
 * Copies the waiting, prioritized, delayed and failed jobs and the job schedulers of a paused queue from Redis to DMQ. It deletes
 * nothing in Redis, and keeps the target paused until its end. After a crash, call it again.
 */
export async function moveFromRedis({
  from,
  to,
}: {
  readonly from: AnyQueue
  readonly to: AnyQueue
}): Promise<Moved> {
  const linkOf = (queue: AnyQueue): Link | undefined =>
    (queue?.getBackend?.() as { [LINK]?: Link } | undefined)?.[LINK]
  const link = linkOf(to)
  if (link === undefined || linkOf(from) !== undefined || from?.getBackend === undefined)
    throw invalid(
      'moveFromRedis takes { from, to }: a Queue on Redis, and a Queue on DMQ. Give each its backend as its third argument',
    )
  const redis = await (from.getBackend() as unknown as { client: Promise<Redis> }).client
  const lastIdIn = async (): Promise<number> => Number(await redis.get(from.keys.id!))
  const save = (progress: Progress) =>
    link.change('manage', { note: { name: NOTE, value: JSON.stringify(progress) } })

  const before: Progress | null = JSON.parse((await link.note(NOTE))?.value ?? 'null')
  if (before?.done !== undefined && before.done.lastId !== (await lastIdIn()))
    throw refusal(
      `${from.name} was moved, and jobs were added in Redis since. Stop their producer, and let a worker on Redis finish only those; a second move could run finished jobs again`,
    )
  let progress = before
  if (progress?.done === undefined) {
    await requireStill(from)
    progress ??= { resumes: !(await to.isPaused()) }
    await save(progress)
    await to.pause()
    const lastId = await lastIdIn()
    await link.change('manage', { count: { lastId, onlyRaises: true } })
    const moved = await copyAll(from, to, redis, link)
    await requireStill(from)
    if (lastId !== (await lastIdIn()))
      throw refusal(
        `jobs were added to ${from.name} in Redis during the move. Stop their producers, and call it again`,
      )
    progress = { ...progress, done: { lastId, moved } }
    await save(progress)
  }
  if (progress.resumes) {
    await to.resume()
    await save({ ...progress, resumes: false })
  }
  return progress.done!.moved
}

async function requireStill(from: AnyQueue): Promise<void> {
  if (!(await from.isPaused()))
    throw refusal(
      `${from.name} is not paused in Redis. Call pause() on it, so that no job runs in both places`,
    )
  const { active = 0, 'waiting-children': parents = 0 } = await from.getJobCounts(
    'active',
    'waiting-children',
  )
  if (active > 0)
    throw refusal(
      `${active} jobs of ${from.name} are active in Redis. Let its workers finish them, and call it again`,
    )
  if (parents > 0) throw noFlows(`${parents} jobs of ${from.name} wait for their children`)
}

async function copyAll(from: AnyQueue, to: AnyQueue, redis: Redis, link: Link): Promise<Moved> {
  const backend = from.getBackend()
  const listed = await backend.getJobSchedulersRange(0, -1, true)
  const schedulers = listed.flatMap((id, i) => (i % 2 === 0 ? [{ id, next: Number(listed[i + 1]) }] : []))
  const move = {
    from,
    redis,
    link,
    nextRuns: new Set(schedulers.map(({ id, next }) => `repeat:${id}:${next}`)),
  }
  const moved = { waiting: 0, prioritized: 0, delayed: 0, failed: 0, schedulers: schedulers.length }
  const states = new Map<string, (typeof STATES)[number]>()
  for (const state of STATES)
    for (const id of await from.getRanges([state], 0, -1, true)) {
      states.delete(id)
      states.set(id, state)
    }

  for (const all = [...states]; all.length > 0; ) {
    const jobs = await Promise.all(all.splice(0, AT_ONCE).map(([id, state]) => read(move, id, state)))
    for (const job of jobs) if (job !== null) moved[job.state] += 1
    await write(
      link,
      jobs.filter(job => job !== null),
    )
  }
  for (const { id, next } of schedulers)
    await link.change('manage', schedulerNote(id, { next, fields: await backend.getJobSchedulerData(id) }))
  const { concurrency, max, duration } = await from.getMeta()
  if (concurrency) await to.setGlobalConcurrency(concurrency)
  if (max && duration) await to.setGlobalRateLimit(max, duration)
  return moved
}

type Copied = {
  readonly state: (typeof STATES)[number]
  readonly add: ChangeOf<'add'>
  readonly log: readonly string[]
}

async function read(move: Move, id: string, state: Copied['state']): Promise<Copied | null> {
  const { from, redis } = move
  const backend = from.getBackend()
  const [job, score, { logs }] = await Promise.all([
    backend.getJobData(id),
    state === 'delayed' ? redis.zscore(from.keys.delayed!, id) : null,
    backend.getJobLogs(id, -LOG_LINES, -1, true),
  ])
  if (job === undefined) return null
  try {
    const dueAt = score === null ? undefined : Math.floor(Number(score) / SCORE_PER_MS)
    if (dueAt !== undefined) delayMsOf(dueAt - Date.now())
    const add = {
      ...movedAdd(job, id, state, move.nextRuns.has(id)),
      ...(dueAt !== undefined && { deliverAt: dueAt }),
      ...(await keyFor(move, job, id)),
    }
    return { state, add, log: lastLines(logs) }
  } catch (error) {
    throw new QueueError(
      (error as QueueError).code ?? 'INVALID_ARGUMENT',
      `the job ${id} cannot be moved: ${textOf(error)}. Change or remove it in Redis, and call it again`,
    )
  }
}

function movedAdd(job: JobJson, id: string, state: Copied['state'], isNextRun: boolean): ChangeOf<'add'> {
  if (job.parentKey) throw noFlows('it has a parent')
  // Its place in the queue is kept without that option.
  const { lifo: _, ...opts } = job.opts
  const add = addOf({ ...job, data: job.data || '{}', opts: { ...opts, delay: 0 } }, id)
  const { attemptsMade: attempts = 0, attemptsStarted: starts = 0, failedReason = '', progress } = job
  const texts = {
    opts: JSON.stringify(opts),
    delay: job.delay,
    processedOn: job.processedOn,
    finishedOn: job.finishedOn,
    [NEXT_RUN]: Number(isNextRun),
  }
  const fields = Object.fromEntries(
    Object.entries(texts).flatMap(([name, value]) => (value ? [[name, `${value}`]] : [])),
  )
  return {
    ...add,
    priority: priorityOf(job.priority),
    fields: {
      ...add.fields,
      ...fields,
      ...(failedReason && failureFields({ failedReason, stacktrace: job.stacktrace || '[]' })),
    },
    past: {
      attempts,
      starts,
      ...(progress && {
        progress: within('progress', JSON.stringify(progress), TRACKED_LIMITS.progressLength),
      }),
      ...(state === 'failed' && { failure: failedReason.slice(0, TRACKED_LIMITS.reasonLength) }),
    },
  }
}

async function keyFor(
  { from, redis }: Move,
  { deduplicationId, opts }: JobJson,
  id: string,
): Promise<Pick<ChangeOf<'add'>, 'unless'>> {
  if (!deduplicationId || (await redis.get(`${from.keys.de}:${deduplicationId}`)) !== id) return {}
  const { ttl } = opts.deduplication ?? {}
  return { unless: { note: keyOf(deduplicationId), ...(ttl && { forMs: Math.ceil(ttl) }) } }
}

/** A job and its log are stored in one write. */
function lastLines(lines: readonly string[]): string[] {
  let length = 0
  return lines.slice(
    1 +
      lines.findLastIndex(line => {
        length += Buffer.byteLength(line)
        return length > TRACKED_LIMITS.logLength
      }),
  )
}

async function write(link: Link, jobs: readonly Copied[]): Promise<void> {
  const open = await Promise.all(jobs.map(job => unlessCopied(link, job)))
  const adding: Promise<unknown>[] = []
  for (const { add, log } of open.filter(job => job !== null)) {
    if (log.length === 0) {
      adding.push(addNew(link, add, []))
      continue
    }
    // It takes another way than those before it, and must not pass them.
    await Promise.all(adding.splice(0))
    await addNew(link, add, log)
  }
  await Promise.all(adding)
}

/** Returns the job with an id that is free. Null: an earlier run has copied it. A job that was added to DMQ before the move keeps its id. */
async function unlessCopied(link: Link, job: Copied): Promise<Copied | null> {
  const { add } = job
  const known = await link.status(add.id!)
  // Its key may belong to a job that was added to DMQ before the move.
  const { unless, ...plain } = add
  if (known === null)
    return unless !== undefined && (await link.note(unless.note)) !== null ? { ...job, add: plain } : job
  // A scheduler that was defined in both places has the same run in both.
  if (known.fields.scheduler !== undefined || (known.addedAt === add.addedAt && known.name === add.name))
    return null
  return unlessCopied(link, { ...job, add: { ...add, id: `redis-${add.id}` } })
}

async function addNew(link: Link, add: ChangeOf<'add'>, log: readonly string[]): Promise<void> {
  const id = add.id!
  const result =
    log.length === 0
      ? await link.change('manage', { add })
      : (
          await link.changeIf('manage', { ifJobs: [{ id, state: null }] }, [
            { add },
            ...log.map(line => ({ log: { id, line } })),
          ])
        )?.[0]
  if (result === undefined || result.duplicateOf !== undefined)
    throw refusal(
      `a job with the id or the deduplication key of ${id} was added to DMQ during the move. Call it again`,
    )
}
