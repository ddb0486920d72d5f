// Stores the copies in the paused target, in the order of their jobs. A second call finds those of the first, and adds the rest.

import { schedulerJobId, schedulerNoteName } from 'dmq-wire/rest/bullmq-schedulers'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { isTooLarge } from '../refusals.ts'
import { batchesOf, type Copy, type Move, noteOf, type Plan, plansOf, schedulersOf } from './plan.ts'
import type { Progress } from './progress.ts'
import { cannotMove, reasonIn } from './refused.ts'
import type { Listed } from './source.ts'
import { Tally } from './tally.ts'

/** Of the data and logs in one write of several jobs. It is well below what a queue takes by default. */
const WRITE_LENGTH = 256 * 1024

/** `superseded`: as the check has found. Their counterparts in DMQ may have finished and gone since. */
export async function writeJobs(
  move: Move,
  progress: Progress,
  superseded: ReadonlySet<string>,
): Promise<Tally> {
  const tally = new Tally()
  for (const batch of batchesOf(move.listing.jobs)) {
    const open = batch.filter(({ id }) => !superseded.has(id))
    tally.add(batch.filter(({ id }) => superseded.has(id)).map(one => ({ ...one, kind: 'superseded' })))
    tally.add(await writeBatch(move, progress, open))
  }
  for (const { scheduler, inDmq } of await schedulersOf(move)) tally.addScheduler(scheduler, inDmq)
  return tally
}

/** Those that have had their last run. The others were stored with their next one, or DMQ had that. */
export async function writeEndedSchedulers(move: Move, progress: Progress, tally: Tally): Promise<void> {
  for (const { id, scheduler, inDmq } of await schedulersOf(move)) {
    if (inDmq !== null || tally.supersededIds.has(schedulerJobId(id, scheduler.next))) continue
    await progress.write({ ifNotes: [{ name: schedulerNoteName(id), value: null }] }, [noteOf(id, scheduler)])
  }
}

/** It plans again if the application has taken an id, a key or a scheduler meanwhile. */
async function writeBatch(move: Move, progress: Progress, batch: readonly Listed[]): Promise<Plan[]> {
  const { name } = move.source.queue
  for (;;) {
    const plans = await plansOf(move, batch)
    const refused = plans.filter(plan => plan.kind === 'refused')
    if (refused.length > 0)
      throw cannotMove(
        name,
        refused.map(({ id, reason }) => ({ kind: 'job', id, reason })),
      )
    const copies = plans.filter(plan => plan.kind === 'new')
    if (copies.length === 0 || (await writeCopies(name, progress, copies))) return plans
  }
}

/** What is too much for one write is halved: first the jobs, and then the log of the one that is left. */
async function writeCopies(queue: string, progress: Progress, copies: readonly Copy[]): Promise<boolean> {
  const half = copies.length >> 1
  const inHalves = async (): Promise<boolean> =>
    (await writeCopies(queue, progress, copies.slice(0, half))) &&
    writeCopies(queue, progress, copies.slice(half))
  const changes = copies.flatMap(changesOf)
  if (half > 0 && (changes.length > STATUS_LIMITS.changes || lengthOf(changes) > WRITE_LENGTH))
    return inHalves()

  const ifJobs = copies.map(({ add }) => ({ id: add.id!, state: null }))
  const notes = copies.flatMap(({ add, scheduler }) => scheduler?.note?.name ?? add.unless?.note ?? [])
  try {
    return await progress.write({ ifJobs, ifNotes: notes.map(name => ({ name, value: null })) }, changes)
  } catch (error) {
    const reason = reasonIn(error)
    if (half > 0) return inHalves()
    const { job } = copies[0]!
    if (job.log.length === 0 || !isTooLarge(error))
      throw cannotMove(queue, [{ kind: 'job', id: job.id, reason }])
    const log = job.log.slice(Math.ceil(job.log.length / 2))
    return writeCopies(queue, progress, [{ ...copies[0]!, job: { ...job, log } }])
  }
}

function changesOf({ job, add, scheduler, successor }: Copy): Change[] {
  const log = lastLines(job.log).map(line => ({ log: { id: add.id!, line } }))
  return [scheduler, { add }, successor, ...log].filter(change => change !== null)
}

function lengthOf(changes: readonly Change[]): number {
  return changes.reduce(
    (sum, { add, log, note }) => sum + `${add?.value ?? log?.line ?? note?.value}`.length,
    0,
  )
}

function lastLines(lines: readonly string[]): string[] {
  let length = 0
  const lastLeftOut = lines.findLastIndex(line => {
    length += Buffer.byteLength(line)
    return length > STATUS_LIMITS.logLength
  })
  return lines.slice(lastLeftOut + 1)
}
