import type { Clock } from '../../../shared/io/clock.ts'
import { sleep } from '../../../shared/io/clock.ts'
import type { Cancelled } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { TableName } from './own-records.ts'
import type { ScheduleLeader } from './schedule-leader.ts'

const JOBS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000
const LOOK_MS = 10

type IsInTime = () => boolean

function deadlineOf(clock: Clock): IsInTime {
  const stopAt = clock.monotonic() + REQUEST_MS
  return () => clock.monotonic() < stopAt
}

/** Writes a tombstone for each job that waits now. Those on their way are left. */
export async function cancelAll(schedule: ScheduleLeader, clock: Clock): Promise<Cancelled> {
  const { count, isDone } = await deleteBefore(schedule.held.end, schedule, 'jobs', deadlineOf(clock))
  return { count, isDone: isDone && (await schedule.prove()) !== null }
}

/** Ends when each job that is there now is cancelled or has reached its topic, and its id is free. */
export async function clearAll(schedule: ScheduleLeader, clock: Clock): Promise<Cancelled> {
  const { end } = schedule.held
  const isInTime = deadlineOf(clock)
  let count = 0
  // The jobs of a batch that does not arrive wait again.
  do {
    const step = await deleteBefore(end, schedule, 'jobs', isInTime)
    count += step.count
    if (!step.isDone || !(await haveArrived(schedule, clock, isInTime))) return { count, isDone: false }
  } while (schedule.jobs.all().some(({ offset }) => offset < end))
  // Markers go last, since a unique job gets its marker when it arrives.
  let freedIds = 0
  for (const table of ['timedIds', 'idsUntilDone'] as const) {
    const step = await deleteBefore(schedule.held.end, schedule, table, isInTime)
    freedIds += step.count
    if (!step.isDone) return { count, freedIds, isDone: false }
  }
  return { count, isDone: (await schedule.prove()) !== null }
}

/** Resolves with whether the jobs that are on their way now have reached their topic in time. A purge looks there next. */
export async function haveArrived(
  schedule: ScheduleLeader,
  clock: Clock,
  isInTime = deadlineOf(clock),
): Promise<boolean> {
  const batches = new Set(schedule.pending.all)
  while (schedule.pending.all.some(one => batches.has(one))) {
    if (!isInTime()) return false
    await sleep(clock, LOOK_MS)
  }
  return true
}

async function deleteBefore(
  end: number,
  schedule: ScheduleLeader,
  table: TableName,
  isInTime: IsInTime,
): Promise<Cancelled> {
  let count = 0
  while (schedule.isWritable && isInTime()) {
    const entries = schedule[table]
      .all()
      .filter(({ offset }) => offset < end && !schedule.pending.hasJob(offset))
      .take(JOBS_AT_ONCE)
      .map(entry => ({ ...entry, table }))
      .toArray()
    if (entries.length === 0) return { count, isDone: true }
    const records = await schedule.recordsOf(entries)
    // A job may have set out for its topic while the records were read.
    const current = entries.filter(
      entry =>
        records.has(entry.offset) && schedule.isCurrent(entry) && !schedule.pending.hasJob(entry.offset),
    )
    schedule.appendAll(current.map(({ offset }) => ({ key: records.get(offset)!.key, value: null })))
    if (records.size === 0 || !(await schedule.committed())) break
    count += current.length
  }
  return { count, isDone: false }
}
