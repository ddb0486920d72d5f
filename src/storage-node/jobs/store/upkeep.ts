// What a leader deletes and writes by itself, so that the log of a queue stays small, and is quick to load.

import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Snapshot } from '../log/job-index.ts'
import { keyOf, tombstone } from '../log/job-keys.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { ScheduleLeader } from '../log/schedule-leader.ts'
import type { Row } from '../rules/table/status-table.ts'
import { SNAPSHOT_WIDTH } from '../rules/table/status-table.ts'
import { timeOf } from '../rules/table/turn.ts'
import { expireSignals } from './durable/mailboxes.ts'
import type { JobHistory } from './history.ts'
import type { Store } from './store.ts'
import { EVENTS_MS } from './transaction.ts'

const UPKEEP_MS = 1_000
/** For what has no time of its own, and since timers do not follow when the date is set. */
const IDLE_UPKEEP_MS = 30_000
const AT_ONCE = 2_000
/** The sort key of their rows is the time at which they end. */
const EXPIRING = ['notes', 'keyHolds', 'keyRates'] as const
/** The key and the batch of a snapshot's part take no more. */
const PART_OVERHEAD = 256

/** Returns in how many milliseconds {@link keepUp} is due after a transaction. */
export function upkeepMsOf(store: Store): number {
  return needsSnapshot(store) ? 0 : UPKEEP_MS
}

/** Resolves with the milliseconds until it is due again. */
export async function keepUp(store: Store, history: JobHistory): Promise<number> {
  await dropOldMarkers(store.schedule)
  if (store.table.size === 0) return Number.POSITIVE_INFINITY
  await history.trimAsAsked()
  for (let hasMore = true; hasMore;) {
    hasMore = await expire(store)
    hasMore = (await expireSignals(store)) || hasMore
    hasMore = (await history.expire()) || hasMore
  }
  store.keys.dropIfUnused()
  if (needsSnapshot(store) && store.schedule.isWritable) await writeSnapshot(store)
  const untilDueMs = Math.min(nextExpiryOf(store), await history.nextExpiry()) - store.schedule.now
  return needsSnapshot(store) ? UPKEEP_MS : Math.max(UPKEEP_MS, Math.min(IDLE_UPKEEP_MS, untilDueMs))
}

function nextExpiryOf({ table, schedule }: Store): number {
  const events = table.first('events')
  return Math.min(
    schedule.markers.firstDue,
    table.first('mailboxes')?.sortKey ?? Number.POSITIVE_INFINITY,
    events === undefined ? Number.POSITIVE_INFINITY : timeOf(events.turn) + EVENTS_MS,
    ...EXPIRING.map(list => table.first(list)?.sortKey ?? Number.POSITIVE_INFINITY),
  )
}

/** Deletes the notes, events, holds and rates that have expired. Resolves with whether there is more of that. */
async function expire(store: Store): Promise<boolean> {
  const { table } = store
  const { now } = store.schedule
  const isOld = ({ turn }: Row): boolean => timeOf(turn) < now - EVENTS_MS
  const rows = [
    ...EXPIRING.flatMap(list => table.slice(list, 0, Math.min(AT_ONCE, table.countUpTo(list, now)))),
    ...(table.slice('events', 0, 1).some(isOld) ? table.slice('events', 0, AT_ONCE).filter(isOld) : []),
  ]
  await store.writeEach(rows, (transaction, row) => {
    const record = store.table.isCurrent(row) ? transaction.recordAt(row.offset) : null
    if (record !== null) transaction.deleteRowOf(record)
  })
  return rows.length >= AT_ONCE
}

/** Deletes what has stayed of repeating jobs that were stopped long ago. */
async function dropOldMarkers(schedule: ScheduleLeader): Promise<void> {
  if (schedule.markers.firstDue > schedule.now) return
  const due = schedule.markers
    .inOrder()
    .take(AT_ONCE)
    .filter(one => one.due <= schedule.now)
    .toArray()
  const records = await schedule.recordsOf(due)
  const current = due.filter(
    one => records.has(one.offset) && schedule.isCurrent({ ...one, table: 'markers' }),
  )
  schedule.appendAll(current.map(({ offset }) => tombstone(records.get(offset)!.key!)))
}

/** A snapshot is due after a quarter as many records as it has rows. So it costs some bytes for each, and a load reads few of them. */
function needsSnapshot({ table, schedule }: Store): boolean {
  const { held, statuses, recordsPerIndex } = schedule
  const from = statuses.snapshot?.from ?? held.start
  const isOutdated = statuses.snapshot !== null && (held.deleteHorizon > from || held.start > from)
  return table.size > 0 && (isOutdated || held.end - from >= Math.max(recordsPerIndex / 2, table.size / 4))
}

async function writeSnapshot({ schedule, broker }: Store): Promise<void> {
  const { held, statuses } = schedule
  const from = held.end
  const partsBefore = statuses.snapshot?.parts.length ?? 0
  const parts: number[] = []
  for (const part of statuses.snapshotParts(schedule.batchBytesMax - PART_OVERHEAD)) {
    parts.push(held.end)
    if (!schedule.append([part]) || !(await schedule.committed())) throw new NotLeaderOrNotReady()
    await nextTurn(broker.clock)
  }
  const unused = Array.from({ length: Math.max(0, partsBefore - parts.length) }, (_, i) =>
    tombstone(keyOf('snapshotPart', parts.length + i)),
  )
  const value = Buffer.from(JSON.stringify({ from, parts, width: SNAPSHOT_WIDTH } satisfies Snapshot))
  schedule.appendAll([{ key: keyOf('snapshot'), value }, ...unused])
}
