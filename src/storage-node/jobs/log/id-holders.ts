// What holds an id of a queue, as far as that is found without a wait: a job, a note that reserves the id, or a delayed record of the topic.

import type { DueJob } from '../rules/due-table.ts'
import type { Row, StatusTable } from '../rules/table/status-table.ts'
import { idHash } from './id-hash.ts'
import { hashOf } from './job-keys.ts'
import type { QueueLogLeader } from './queue-log-leader.ts'

export function delayedRecordOf({ jobs }: QueueLogLeader, id: string): DueJob | undefined {
  return jobs.size === 0 ? undefined : jobs.get(idHash(Buffer.from(id)))
}

/** Returns the row of the status with this id, unless its job is finished. */
export function unfinishedRowOf(table: StatusTable, id: string): Row | undefined {
  const row = table.size === 0 ? undefined : table.get(hashOf('status', id))
  return row?.list === 'completed' || row?.list === 'failed' ? undefined : row
}

/** Returns the name of the note that reserves this id. */
export function reservationOf(id: string): string {
  return `unique ${id}`
}

/** Returns when the reservation of an id ends. 0: there is none. Infinity: its time has not begun. */
export function reservedUntil(table: StatusTable, id: string): number {
  const row = table.size === 0 ? undefined : table.get(hashOf('note', reservationOf(id)))
  if (row === undefined) return 0
  return row.list === 'notes' ? row.sortKey : Number.POSITIVE_INFINITY
}

/** Returns the time at which an id is free for a unique job again. 0: that depends on a job. -1: it is free. */
export function takenUntilOf(queueLog: QueueLogLeader, id: string): number {
  const { table } = queueLog.statuses
  const until = reservedUntil(table, id)
  if (until > queueLog.now) return Number.isFinite(until) ? Math.ceil(until) : 0
  return (unfinishedRowOf(table, id) ?? delayedRecordOf(queueLog, id)) === undefined ? -1 : 0
}
