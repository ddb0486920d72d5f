import type { Clock } from '../../../shared/io/clock.ts'
import { sleep } from '../../../shared/io/clock.ts'
import type { Cancelled } from '../../../shared/protocol/peers/schedule-messages.ts'
import { type ScheduleLeader, TABLE_NAMES } from './schedule-leader.ts'

const JOBS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000
const LOOK_MS = 10

/**
 * Writes a tombstone for each job that waits now. Those on their way are left.
 * `freesIds`: so does each id that a delivered job still takes.
 */
export async function cancelAll(
  schedule: ScheduleLeader,
  clock: Clock,
  freesIds = false,
): Promise<Cancelled> {
  const tables = TABLE_NAMES.filter(table => table === 'jobs' || (freesIds && table !== 'repeats'))
  const { end } = schedule.held
  const stopAt = clock.monotonic() + REQUEST_MS
  const waits = ({ offset }: { readonly offset: number }): boolean =>
    offset < end && !schedule.pending.hasJob(offset)
  let count = 0
  while (schedule.isWritable && clock.monotonic() < stopAt) {
    const jobs = tables
      .values()
      .flatMap(table => schedule[table].all().map(job => ({ ...job, table })))
      .filter(waits)
      .take(JOBS_AT_ONCE)
      .toArray()
    if (jobs.length === 0) return { count, isDone: (await schedule.prove()) !== null }
    const records = await schedule.recordsOf(jobs)
    const current = jobs.filter(job => records.has(job.offset) && schedule.isCurrent(job))
    schedule.appendAll(current.map(({ offset }) => ({ key: records.get(offset)!.key, value: null })))
    if (records.size === 0 || !(await schedule.committed())) break
    count += current.filter(({ table }) => table === 'jobs').length
  }
  return { count, isDone: false }
}

/** Resolves with whether the jobs that are on their way now have reached their topic in time. A purge looks there next. */
export async function haveArrived(schedule: ScheduleLeader, clock: Clock): Promise<boolean> {
  const batches = new Set(schedule.pending.all)
  for (const stopAt = clock.monotonic() + REQUEST_MS; schedule.pending.all.some(one => batches.has(one)); ) {
    if (clock.monotonic() >= stopAt) return false
    await sleep(clock, LOOK_MS)
  }
  return true
}
