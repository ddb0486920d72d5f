// Copies a queue from Redis, where it only reads:
//
//   check all jobs -> pause the target -> write the copies -> compare with Redis -> save "done" -> resume
//                          \___________________ a failure ___________________/-> remove the copies -> resume

import { checked, invalid, QueueError, textOf } from '../../dmq-queue/src/internal.ts'
import { LINK } from './backend.ts'
import type { Link } from './link.ts'
import type { AnyQueue } from './move/any-queue.ts'
import { check } from './move/check.ts'
import { limitsOf } from './move/limits.ts'
import { Progress } from './move/progress.ts'
import { wrongState } from './move/refused.ts'
import { Source } from './move/source.ts'
import type { Tally } from './move/tally.ts'
import { removeCopies } from './move/undo.ts'
import { writeEndedSchedulers, writeJobs } from './move/write.ts'
import type { Moved } from './types.ts'

type Ends = { readonly source: Source; readonly to: AnyQueue; readonly link: Link }

/**
 * Copies the waiting, prioritized, delayed and failed jobs, the job schedulers and the limits of a paused queue from Redis to DMQ. What DMQ
 * has already wins. It deletes nothing in Redis, and keeps the target paused while it writes. After a crash, call it again.
 *
 * If DMQ cannot take some jobs, it copies none, and its error names each, also in the property `refused`.
 */
export async function moveFromRedis(options: {
  /** A Queue of BullMQ 6, also if version 5 has stored its jobs. */
  readonly from: AnyQueue
  readonly to: AnyQueue
  /** True: it checks and counts as a move would, and changes nothing. The queue in Redis may still run. */
  readonly dryRun?: boolean | undefined
}): Promise<Moved> {
  const { from, to, dryRun = false } = checked('moveFromRedis', options)
  const ends = await endsOf(from, to)
  const progress = await Progress.of(ends.link)
  const before = progress.state?.done
  if (before !== undefined && before.lastId !== (await ends.source.lastId()))
    throw wrongState(
      `${from.name} was moved, and jobs were added in Redis since. Stop their producer, and let a worker on Redis finish only those; a second move could run finished jobs again`,
    )
  if (dryRun) {
    if (before !== undefined) return before.moved
    // A change of no limit needs the same permission as a pause. Without this, a move would fail only when Redis is paused already.
    await ends.link.limit({})
    return (await survey(ends)).moved
  }

  if (before === undefined)
    await copy(ends, progress).catch(async error => {
      await undo(ends, progress, error)
      throw error
    })
  const { resumes, done } = progress.state!
  if (resumes) {
    await to.resume()
    await progress.save({ resumes: false, done: done! })
  }
  return done!.moved
}

async function endsOf(from: AnyQueue, to: AnyQueue): Promise<Ends> {
  if (from?.toKey !== undefined && from.getBackend === undefined)
    throw invalid(
      'from is a Queue of BullMQ 5. Make it with BullMQ 6, as new Queue(name, { connection }, createRedisBackend): it reads what version 5 has stored',
    )
  const linkOf = (queue: AnyQueue): Link | undefined =>
    (queue?.getBackend?.() as { [LINK]?: Link } | undefined)?.[LINK]
  const link = linkOf(to)
  const source = from?.getBackend === undefined || linkOf(from) !== undefined ? null : await Source.of(from)
  if (link === undefined || source === null)
    throw invalid(
      'moveFromRedis takes { from, to }: a Queue on Redis, and a Queue on DMQ. Give each its backend as its third argument',
    )
  return { source, to, link }
}

async function survey({ source, to, link }: Ends): Promise<{ readonly tally: Tally; readonly moved: Moved }> {
  const { refused, superseded } = await limitsOf(source.queue, to, link)
  const tally = await check({ source, link, listing: await source.list() }, refused)
  return { tally, moved: tally.moved(superseded) }
}

async function copy(ends: Ends, progress: Progress): Promise<void> {
  const { source, to, link } = ends
  await requireStill(source)
  const lastId = await source.lastId()
  const { supersededIds } = (await survey(ends)).tally
  const move = { source, link, listing: await source.list() }
  requireNoAdds(source, lastId, move.listing.lastId)

  const resumes = progress.state?.resumes ?? !(await to.isPaused())
  await progress.save({ resumes })
  await to.pause()
  // From here on no new job of the application takes the number of one in Redis.
  await link.change('manage', { count: { lastId, onlyRaises: true } })
  const tally = await writeJobs(move, progress, supersededIds)
  await requireUnchanged(source, lastId, tally)

  await writeEndedSchedulers(move, progress, tally)
  const limits = await limitsOf(source.queue, to, link)
  await limits.copy()
  await progress.save({ resumes, done: { lastId, moved: tally.moved(limits.superseded) } })
}

async function requireStill(source: Source): Promise<void> {
  const { name } = source.queue
  if (!(await source.queue.isPaused()))
    throw wrongState(`${name} is not paused in Redis. Call pause() on it, so that no job runs in both places`)
  const active = await source.activeCount()
  if (active > 0)
    throw wrongState(
      `${active} jobs of ${name} are active in Redis. Let its workers finish them, and call it again`,
    )
}

function requireNoAdds({ queue }: Source, lastIdBefore: number, lastId: number): void {
  if (lastId !== lastIdBefore)
    throw wrongState(
      `jobs were added to ${queue.name} in Redis during the move. Stop their producers, and call it again`,
    )
}

async function requireUnchanged(source: Source, lastId: number, tally: Tally): Promise<void> {
  await requireStill(source)
  const listing = await source.list()
  requireNoAdds(source, lastId, listing.lastId)
  const difference = tally.differenceTo(listing)
  if (difference !== null)
    throw wrongState(
      `${source.queue.name} has changed in Redis during the move: ${difference}. Stop what changes it, and call it again`,
    )
}

/** Also for the copies of an earlier call that has crashed. Throws if the target cannot be put back as it was. */
async function undo({ to, link }: Ends, progress: Progress, cause: unknown): Promise<void> {
  const { state } = progress
  if (state === null || progress.isOvertaken) return
  try {
    // With a new token, a "done" that is still on its way is refused.
    await progress.save(state)
    await removeCopies(link, progress)
    if (state.resumes && (await to.isPaused())) await to.resume()
    await progress.save(null)
  } catch (error) {
    throw new QueueError(
      (cause as QueueError).code ?? 'WRONG_QUEUE_STATE',
      `${textOf(cause)}\nThe move could not be undone (${textOf(error)}). ${to.name} may stay paused in DMQ: do not resume it, but call moveFromRedis again`,
      { cause },
    )
  }
}
