import type { Clock } from '../../shared/io/clock.ts'
import type { Cancelled } from '../../shared/protocol/peers/schedule-messages.ts'
import type { QueueLogLeader } from '../jobs/log/queue-log-leader.ts'

const RECORDS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000

/** Writes a tombstone for each delayed record that waits now. Those on their way are left. */
export async function cancelAll(queueLog: QueueLogLeader, clock: Clock): Promise<Cancelled> {
  const { end } = queueLog.hosted
  const stopAt = clock.monotonic() + REQUEST_MS
  let count = 0
  while (queueLog.isWritable && clock.monotonic() < stopAt) {
    const entries = queueLog.jobs
      .all()
      .filter(({ offset }) => offset < end && !queueLog.pending.hasJob(offset))
      .take(RECORDS_AT_ONCE)
      .map(entry => ({ ...entry, table: 'jobs' as const }))
      .toArray()
    if (entries.length === 0) return { count, isDone: (await queueLog.prove()) !== null }
    const records = await queueLog.recordsOf(entries)
    // A record may have set out for its topic while they were read.
    const current = entries.filter(
      entry =>
        records.has(entry.offset) && queueLog.isCurrent(entry) && !queueLog.pending.hasJob(entry.offset),
    )
    queueLog.appendAll(current.map(({ offset }) => ({ key: records.get(offset)!.key, value: null })))
    if (records.size === 0 || !(await queueLog.committed())) break
    count += current.length
  }
  return { count, isDone: false }
}
