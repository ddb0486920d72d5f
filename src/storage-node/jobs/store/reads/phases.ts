import type { ShownRecord } from 'dmq-wire/rest/letter-schemas'
import type { StatusCounts } from 'dmq-wire/rest/queue-view-schemas'
import { lowerBound } from '../../../../shared/base/lower-bound.ts'
import type { ListedStatus } from '../../../../shared/protocol/peers/listed-status.ts'
import type { RequestIn, ResponseIn } from '../../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../../shared/protocol/peers/messages.ts'
import { shownRecord } from '../../../delivery/shown-record.ts'
import { isJobList, type JobList, originOf, type Status } from '../../rules/status.ts'
import type { Place, Row, StatusTable } from '../../rules/table/status-table.ts'
import { placeOf } from '../../rules/table/status-table.ts'
import { MARKS, sequenceOf } from '../../rules/table/turn.ts'
import { jobIn } from '../changes/steps.ts'
import { jobOfRun, jobsWithSameId } from '../find-job.ts'
import { ageOf, keyCountsOf, oldestAmong, oldestAvailableMsOf } from '../keys/key-ages.ts'
import type { Store } from '../store.ts'
import { LISTED_BYTES, viewWithResult } from './views.ts'

// Counts and lists the jobs of a queue by the phases that users see.

/** The search for the oldest job covers at most this many priorities, starting with the least urgent. */
const PRIORITIES_MAX = 1_000
/** One request examines at most this many rows. */
const ROWS_MAX = 20_000

const LISTS_OF = {
  scheduled: ['scheduled'],
  retrying: ['retrying'],
  available: ['ready', 'prioritized'],
  running: ['active'],
  blocked: ['blocked', 'ready', 'prioritized'],
  completed: ['completed'],
  dead: ['failed'],
} as const

export async function statusCountsOf(store: Store): Promise<StatusCounts> {
  const { table } = store
  const nextRuns = (...lists: readonly JobList[]): number =>
    lists.reduce((sum, list) => sum + table.countMarked(list, MARKS.nextRun), 0)
  const retryingNextRuns = table.countMarked('delayed', MARKS.nextRun | MARKS.retrying)
  const cancelled = table.countMarked('failed', MARKS.cancelled)
  const suspended = table.countMarked('delayed', MARKS.suspended)
  const counts = {
    ...(suspended > 0 && { suspended }),
    ...(cancelled > 0 && { cancelled }),
    retrying: table.count('retrying'),
    dead: table.count('failed') - table.countMarked('failed', MARKS.letterDue),
    nextRuns: {
      scheduled: nextRuns('delayed') - retryingNextRuns,
      retrying: retryingNextRuns,
      available: nextRuns('ready', 'prioritized'),
      running: nextRuns('active'),
    },
  }
  const { lanes } = store.keys
  if (lanes === null) return { ...counts, oldestAvailableMs: await ageOf(store, longestWaiting(table)) }
  lanes.wake()
  const [keys, oldestAvailableMs] = await Promise.all([
    keyCountsOf(store, lanes),
    oldestAvailableMsOf(store, lanes, longestWaiting(table)),
  ])
  return { ...counts, oldestAvailableMs, keys }
}

function longestWaiting(table: StatusTable): Row | undefined {
  let oldest: Row | undefined
  for (const list of LISTS_OF.available)
    oldest = oldestAmong(
      table.count(list),
      rank => table.slice(list, rank, rank + 1)[0]!,
      PRIORITIES_MAX,
      oldest,
    )
  return oldest
}

type Request = RequestIn<typeof messages.listStatuses>
type Asked = Omit<Request, 'topicId' | 'which'> & {
  readonly which: Exclude<Request['which'], { partition: unknown }>
}
export type Listed = NonNullable<ResponseIn<typeof messages.listStatuses>>

/** Lists jobs for monitoring. It writes nothing to prove leadership, so a deposed leader may still answer. */
export async function listStatuses(store: Store, asked: Asked): Promise<Listed> {
  store.queueLog.followStart()
  const listed = await pageOfStatuses(store, asked)
  await store.caughtUp()
  return listed
}

async function pageOfStatuses(store: Store, { which, valueBytes }: Asked): Promise<Listed> {
  const listed: Listed = { jobs: [], next: null }
  let bytes = 0
  let rows = 0
  for (const { row, cursor } of 'phase' in which ? rowsIn(store, which) : await rowsWith(store, which)) {
    const status = await store.statusAt(row && store.table.get(row.id))
    if (status !== undefined && (!('phase' in which) || status.list === row!.list)) {
      const job = await listedOf(store, status, valueBytes, cursor)
      listed.jobs.push(job)
      bytes += JSON.stringify(job).length
    }
    if (
      listed.jobs.length === ('phase' in which ? which.limit : -1) ||
      bytes >= LISTED_BYTES ||
      ++rows === ROWS_MAX
    )
      return { ...listed, next: cursor }
  }
  return listed
}

export async function listedOf(
  store: Store,
  status: Status,
  valueBytes: number,
  cursor: string,
): Promise<ListedStatus> {
  const origin = originOf(status)
  return {
    status: await viewWithResult(store, status),
    record: await recordOf(store, status, valueBytes),
    cursor,
    sequence: Math.abs(status.turn),
    ...(origin && { origin }),
    ...(status.isDecoded && { isDecoded: true }),
  }
}

type Candidate = { readonly row: Row | undefined; readonly cursor: string }

/** Here a cursor is the number of ids that have been examined. */
async function rowsWith(
  store: Store,
  which: Exclude<Asked['which'], { phase: unknown }>,
): Promise<Candidate[]> {
  if ('directOffset' in which) return [{ row: rowAt(store.table, which.directOffset), cursor: '1' }]
  const ids = await idsOf(store, which)
  return ids.map((id, i) => ({ row: store.rowOf('status', id), cursor: `${i + 1}` }))
}

async function idsOf(
  store: Store,
  which: Exclude<Asked['which'], { phase: unknown } | { directOffset: unknown }>,
): Promise<string[]> {
  if ('sentAs' in which) return [which.sentAs, ...(await jobsWithSameId(store, which.sentAs, which.max - 1))]
  const job = await store.read(reader => jobOfRun(reader, which.runId))
  return job === undefined ? [] : [job.id]
}

/**
 * Finds a job by the offset that clients see for it. For a job that has started, this is the hash of its row.
 * For a dead job, it is the job's sequence number.
 */
function rowAt(table: StatusTable, offset: number): Row | undefined {
  const row = table.withHighHalf(offset)
  if (row !== undefined && isJobList(row.list)) return row
  const at = (rank: number): Row | undefined => table.slice('failed', rank, rank + 1)[0]
  // Dead jobs are in the order of their sequence numbers, unless a clock was set back or they were migrated.
  const likely = at(lowerBound(table.count('failed'), rank => sequenceOf(at(rank)!.turn) < offset))
  if (likely !== undefined && sequenceOf(likely.turn) === offset) return likely
  const [high, low] = table.idsIn('failed', (_keyHash, _failedAt, turn) => sequenceOf(turn) === offset, 1)
  return high === undefined ? undefined : table.get([high, low!])
}

/**
 * Here a cursor is the index of a list and a position in that list. Finished jobs come newest first. For a
 * row that is filtered out, this yields only the cursor, and `row` is undefined.
 */
function* rowsIn(store: Store, which: Extract<Asked['which'], { phase: unknown }>): Generator<Candidate> {
  const { phase, after, limit, keyHash } = which
  const [first = 0, sortKey, sequence] = after?.split(' ').map(Number) ?? []
  const isReversed = (phase === 'completed' || phase === 'dead') && which.fromSequence === undefined
  const { lanes } = store.keys
  lanes?.wake()
  const isListed = (row: Row): boolean => {
    if (keyHash !== undefined && row.keyHash !== keyHash) return false
    if (sequenceOf(row.turn) < (which.fromSequence ?? Number.NEGATIVE_INFINITY)) return false
    const isRunnableRow = row.list === 'ready' || row.list === 'prioritized'
    return !isRunnableRow || (store.keys.lanes?.isBlocked(row) ?? false) === (phase === 'blocked')
  }
  const hasNoneOfKeys = phase === 'blocked' && (lanes === null || lanes.sums.unblocked === lanes.sums.waiting)
  for (const [i, list] of LISTS_OF[phase].slice(0, hasNoneOfKeys ? 1 : undefined).entries()) {
    let place: Place | null =
      i === first && sequence !== undefined ? { sortKey: sortKey!, sequence: Math.floor(sequence) } : null
    for (let hasMore = i >= first; hasMore;) {
      const rows = store.table.following(list, place, limit, isReversed)
      for (const row of rows)
        yield {
          row: isListed(row) ? row : undefined,
          cursor: `${i} ${row.sortKey} ${sequenceOf(row.turn)}`,
        }
      hasMore = rows.length === limit
      if (hasMore) place = placeOf(rows.at(-1)!)
    }
  }
}

async function recordOf(store: Store, { dataAt, addedAt }: Status, valueBytes: number): Promise<ShownRecord> {
  return shownRecord({ timestamp: addedAt, ...jobIn(await store.dataAt(dataAt)) }, valueBytes)
}
