// One request of a purge, a bulk retry or a bulk removal. The leader selects the jobs once, and takes them in steps.

import Type, { type Static } from 'typebox'
import { Check } from 'typebox/value'
import { counted } from '../../../shared/base/counted.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { subscribedTopicOf } from '../../../shared/metadata/subscriptions.ts'
import type { Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import { Boundary, type Relatives, Tally } from '../../../shared/protocol/peers/bulk-messages.ts'
import { previewOf } from '../../../shared/protocol/rest/bulk-counts.ts'
import type { BulkAction } from '../../../shared/protocol/rest/bulk-schemas.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { PHASES } from '../../../shared/protocol/rest/job-phases.ts'
import type { DeadFilter } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { Pending } from '../../../shared/protocol/rest/pending-schemas.ts'
import { parsedJson } from '../../../shared/where/comparison.ts'
import type { Stepped } from '../bulk/bulk-changes.ts'
import { jobTestOf } from '../store/job-filter.ts'
import type { QueueJobs } from './queue-jobs.ts'
import { viewOfQueue } from './queue-view.ts'

/** A request begins no further step after this time, so its client can show progress. */
const REQUEST_MS = 1_000
/** A client that misses the first response begins again, and never hears of what that request has done. So with more jobs it does nothing. */
const JOBS_IN_FIRST_REQUEST = 500

export type BulkRequest = {
  readonly action: BulkAction
  readonly phases: readonly Phase[]
  readonly filter?: DeadFilter | undefined
  readonly isDryRun?: boolean | undefined
}

/** What one request has done. */
export type BulkPage = {
  readonly tally: Tally
  readonly spared: number
  readonly idTaken: number
  /** How many jobs the leader still has to look at. */
  readonly left: number
  /** Events that are no jobs yet, and are skipped if they match. */
  readonly unread?: number
  /** Parked events that stay, although the blocked jobs before them may go. */
  readonly staysParked?: number
  readonly relatives: readonly Relatives[]
  readonly pending?: Pending | undefined
  readonly next: string | null
}

/** How far a change has come. Its client keeps that, so any node can go on. `tally`: what the leader had done by its last response. */
const Cursor = Type.Object({ id: Type.String({ maxLength: 60 }), boundary: Boundary, tally: Tally })
type Cursor = Static<typeof Cursor>

const NOTHING: BulkPage = { tally: {}, spared: 0, idTaken: 0, left: 0, relatives: [], next: null }

/** `after`: the `next` of the last request. */
export async function changeMany(queue: QueueJobs, request: BulkRequest, after?: string): Promise<BulkPage> {
  const { action, phases, filter, isDryRun = false } = request
  const hasFilter = jobTestOf(filter) !== null
  const wanted = { action, phases: [...phases], ...(hasFilter && { filter: filter! }) }
  if (after !== undefined) return goOn(queue, { wanted, isDryRun }, cursorIn(after), NOTHING)
  if (isDryRun && !hasFilter) return previewAll(queue, wanted)

  // Before the selection, so that no event becomes a job in between.
  const unread =
    action === 'retry' || !phases.includes('available') ? 0 : await skipUnread(queue, wanted, isDryRun)
  const leavesParked = action !== 'retry' && phases.includes('blocked') && !phases.includes('available')
  const staysParked = leavesParked ? ((await viewOfQueue(queue)).subscription?.parkedBlocked ?? 0) : 0
  const skipped = {
    ...NOTHING,
    ...(staysParked > 0 && { staysParked }),
    ...(unread > 0 && (hasFilter ? { unread } : { tally: { available: unread } })),
  }
  const { cursor, left } = await select(queue, { wanted, isDryRun })
  if (left > JOBS_IN_FIRST_REQUEST) return { ...skipped, left, next: textOf(cursor) }
  return left === 0 ? skipped : goOn(queue, { wanted, isDryRun }, cursor, skipped)
}

type Change = { readonly wanted: Wanted; readonly isDryRun: boolean }

async function skipUnread(queue: QueueJobs, { filter }: Wanted, isDryRun: boolean): Promise<number> {
  if (subscribedTopicOf(queue.access.node.image, queue.name) === undefined) return 0
  return isDryRun
    ? ((await viewOfQueue(queue)).unread ?? 0)
    : queue.ask('skipUnread', filter ? { filter } : {})
}

async function select(
  queue: QueueJobs,
  change: Change,
): Promise<{ readonly cursor: Cursor; readonly left: number }> {
  const id = queue.access.jobs.leaders.newCall()
  const { boundary, left } = await queue.ask('changeMany', { ...change, id, tally: {} })
  return { cursor: { id, boundary, tally: {} }, left }
}

async function goOn(queue: QueueJobs, change: Change, from: Cursor, before: BulkPage): Promise<BulkPage> {
  const { clock } = queue.access
  const stopAt = clock.monotonic() + REQUEST_MS
  let stepped: Stepped
  let cursor = from
  do {
    stepped = await queue.ask('changeMany', { ...change, ...cursor }, 'COMMIT_TIMEOUT')
    // A new leader begins a dry run again, so only its last response counts.
    if (stepped.left === 0 || !change.isDryRun) cursor = { ...cursor, tally: stepped.tally }
  } while (stepped.left > 0 && clock.monotonic() < stopAt)

  const { left, spared, idTaken, relatives, pending, tooLarge } = stepped
  if (left === 0 && tooLarge !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `the change has left out ${counted(tooLarge.count, 'job')}, and has taken all others: ${tooLarge.reason}`,
    )
  const counts = PHASES.map(
    phase =>
      [phase, (before.tally[phase] ?? 0) + (cursor.tally[phase] ?? 0) - (from.tally[phase] ?? 0)] as const,
  )
  const page = {
    ...before,
    tally: Object.fromEntries(counts.filter(([, count]) => count > 0)),
    left,
    relatives,
  }
  return left > 0 ? { ...page, next: textOf(cursor) } : { ...page, spared, idTaken, pending }
}

/** Without a filter the counts of a queue tell what a change would take. Only the flows need a look at the jobs, and get one step. */
async function previewAll(queue: QueueJobs, wanted: Wanted): Promise<BulkPage> {
  const view = await viewOfQueue(queue)
  const preview = { ...NOTHING, ...previewOf(view, wanted.action, wanted.phases) }
  if (wanted.action === 'retry' || view.tracked === undefined) return preview
  const { cursor } = await select(queue, { wanted, isDryRun: true })
  const { left, relatives } = await queue.ask('changeMany', { wanted, isDryRun: true, ...cursor })
  return { ...preview, left, relatives }
}

function textOf(cursor: Cursor): string {
  return Buffer.from(JSON.stringify(cursor)).toString('base64url')
}

function cursorIn(text: string): Cursor {
  const cursor = parsedJson(Buffer.from(text, 'base64url').toString())
  if (Check(Cursor, cursor)) return cursor
  throw new DmqError(
    'INVALID_REQUEST',
    'after is not the `next` of this change. Pass that unchanged, or leave it out to begin again',
  )
}
