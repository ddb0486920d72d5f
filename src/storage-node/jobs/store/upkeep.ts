// The leader deletes expired rows and writes snapshots, so that the queue log stays small and loads quickly.

import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Snapshot } from '../log/job-index.ts'
import { keyOf, tombstone } from '../log/job-keys.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'
import type { Row } from '../rules/table/status-table.ts'
import { SNAPSHOT_WIDTH } from '../rules/table/status-table.ts'
import { timeOf } from '../rules/table/turn.ts'
import { expireSignals } from './durable/mailboxes.ts'
import type { JobHistory } from './history.ts'
import type { Store } from './store.ts'
import { EVENTS_MS } from './transaction.ts'

const UPKEEP_MS = 1_000
/**
 * Upkeep also runs this often when nothing is due, because some work has no due time, and because timers do
 * not follow changes of the wall clock.
 */
const IDLE_UPKEEP_MS = 30_000
const AT_ONCE = 2_000
/** In these lists, the sort key of a row is the time at which it expires. */
const EXPIRING = ['notes', 'keyHolds', 'keyRates'] as const
/** The record key and the batch framing of a snapshot part take at most this many bytes. */
const PART_OVERHEAD = 256

/** Returns in how many milliseconds {@link keepUp} is due after a transaction. */
export function upkeepMsOf(store: Store): number {
  return needsSnapshot(store) ? 0 : UPKEEP_MS
}

/** Runs the upkeep once, and resolves with the milliseconds until it is due again. */
export async function keepUp(store: Store, history: JobHistory): Promise<number> {
  await dropOldMarkers(store.queueLog)
  if (store.table.size === 0) return Number.POSITIVE_INFINITY
  await history.trimAsAsked()
  for (let hasMore = true; hasMore;) {
    hasMore = await expire(store)
    hasMore = (await expireSignals(store)) || hasMore
    hasMore = (await history.expire()) || hasMore
  }
  store.keys.dropIfUnused()
  if (needsSnapshot(store) && store.queueLog.isWritable) await writeSnapshot(store)
  const untilDueMs = Math.min(nextExpiryOf(store), await history.nextExpiry()) - store.queueLog.now
  return needsSnapshot(store) ? UPKEEP_MS : Math.max(UPKEEP_MS, Math.min(IDLE_UPKEEP_MS, untilDueMs))
}

function nextExpiryOf({ table, queueLog }: Store): number {
  const events = table.first('events')
  return Math.min(
    queueLog.markers.firstDue,
    table.first('mailboxes')?.sortKey ?? Number.POSITIVE_INFINITY,
    events === undefined ? Number.POSITIVE_INFINITY : timeOf(events.turn) + EVENTS_MS,
    ...EXPIRING.map(list => table.first(list)?.sortKey ?? Number.POSITIVE_INFINITY),
  )
}

/**
 * Deletes expired notes, job events, key holds and key rates. Resolves with true if more may have expired.
 */
async function expire(store: Store): Promise<boolean> {
  const { table } = store
  const { now } = store.queueLog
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

/** Deletes the markers left by repeating jobs that were stopped long ago. */
async function dropOldMarkers(queueLog: QueueLogLeader): Promise<void> {
  if (queueLog.markers.firstDue > queueLog.now) return
  const due = queueLog.markers
    .inOrder()
    .take(AT_ONCE)
    .filter(one => one.due <= queueLog.now)
    .toArray()
  const records = await queueLog.recordsOf(due)
  const current = due.filter(
    one => records.has(one.offset) && queueLog.isCurrent({ ...one, table: 'markers' }),
  )
  queueLog.appendAll(current.map(({ offset }) => tombstone(records.get(offset)!.key!)))
}

/**
 * A snapshot is due once the log has grown by a quarter as many records as the table has rows. So snapshots
 * cost only a few bytes per record, and loading the log has few records to replay.
 */
function needsSnapshot({ table, queueLog }: Store): boolean {
  const { hosted, statuses, recordsPerIndex } = queueLog
  const from = statuses.snapshot?.from ?? hosted.start
  const isOutdated = statuses.snapshot !== null && (hosted.deleteHorizon > from || hosted.start > from)
  return table.size > 0 && (isOutdated || hosted.end - from >= Math.max(recordsPerIndex / 2, table.size / 4))
}

async function writeSnapshot({ queueLog, broker }: Store): Promise<void> {
  const { hosted, statuses } = queueLog
  const from = hosted.end
  const partsBefore = statuses.snapshot?.parts.length ?? 0
  const parts: number[] = []
  for (const part of statuses.snapshotParts(queueLog.batchBytesMax - PART_OVERHEAD)) {
    parts.push(hosted.end)
    if (!queueLog.append([part]) || !(await queueLog.committed())) throw new NotLeaderOrNotReady()
    await nextTurn(broker.clock)
  }
  const unused = Array.from({ length: Math.max(0, partsBefore - parts.length) }, (_, i) =>
    tombstone(keyOf('snapshotPart', parts.length + i)),
  )
  const value = Buffer.from(JSON.stringify({ from, parts, width: SNAPSHOT_WIDTH } satisfies Snapshot))
  queueLog.appendAll([{ key: keyOf('snapshot'), value }, ...unused])
}
