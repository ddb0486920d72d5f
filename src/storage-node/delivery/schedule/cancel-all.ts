import type { Clock } from '../../../shared/io/clock.ts'
import type { ScheduleLeader } from './schedule-leader.ts'

const JOBS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000

/** Writes a tombstone for each job that waits now. Those on their way are left. Resolves with false if it has to be called again. */
export async function cancelAll(schedule: ScheduleLeader, clock: Clock): Promise<boolean> {
  const { end } = schedule.held
  const stopAt = clock.monotonic() + REQUEST_MS
  const waits = ({ offset }: { readonly offset: number }): boolean =>
    offset < end && !schedule.pending.hasJob(offset)
  while (schedule.isWritable && clock.monotonic() < stopAt) {
    const jobs = schedule.jobs.all().filter(waits).take(JOBS_AT_ONCE).toArray()
    if (jobs.length === 0) return (await schedule.prove()) !== null
    const records = await schedule.recordsOf(jobs)
    const current = jobs.filter(
      job => records.has(job.offset) && schedule.isCurrent({ ...job, table: 'jobs' }),
    )
    schedule.appendAll(current.map(({ offset }) => ({ key: records.get(offset)!.key, value: null })))
    if (records.size === 0 || !(await schedule.committed())) break
  }
  return false
}
