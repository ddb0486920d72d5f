import type { Clock } from '../../shared/io/clock.ts'
import type { Cancelled } from '../../shared/protocol/peers/schedule-messages.ts'
import type { ScheduleLeader } from '../jobs/log/schedule-leader.ts'

const RECORDS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000

/** Writes a tombstone for each delayed record that waits now. Those on their way are left. */
export async function cancelAll(schedule: ScheduleLeader, clock: Clock): Promise<Cancelled> {
  const { end } = schedule.held
  const stopAt = clock.monotonic() + REQUEST_MS
  let count = 0
  while (schedule.isWritable && clock.monotonic() < stopAt) {
    const entries = schedule.jobs
      .all()
      .filter(({ offset }) => offset < end && !schedule.pending.hasJob(offset))
      .take(RECORDS_AT_ONCE)
      .map(entry => ({ ...entry, table: 'jobs' as const }))
      .toArray()
    if (entries.length === 0) return { count, isDone: (await schedule.prove()) !== null }
    const records = await schedule.recordsOf(entries)
    // A record may have set out for its topic while they were read.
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
