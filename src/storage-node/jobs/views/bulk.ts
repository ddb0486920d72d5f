// One request of a purge, a bulk retry or a bulk removal. The leader selects the jobs once, and takes them in steps.

import { counted } from 'dmq-wire/base/counted'
import { DmqError } from 'dmq-wire/base/errors'
import { previewOf } from 'dmq-wire/rest/bulk-counts'
import type { BulkAction } from 'dmq-wire/rest/bulk-schemas'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { PHASES } from 'dmq-wire/rest/job-phases'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import type { Pending } from 'dmq-wire/rest/pending-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import Type, { type Static, type TSchema } from 'typebox'
import { Check } from 'typebox/value'
import { subscribedTopicOf } from '../../../shared/metadata/subscriptions.ts'
import type { Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import {
  Boundary,
  type Relatives,
  type ShownEvents,
  Tally,
} from '../../../shared/protocol/peers/bulk-messages.ts'
import { parsedJson } from '../../../shared/where/comparison.ts'
import type { Stepped } from '../bulk/bulk-changes.ts'
import type { LeaderResponse } from '../leader/leader-client.ts'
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
  /** Of a dry run: only the jobs that it has counted are taken. */
  readonly asOf?: string | undefined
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
  /** The first response of a dry run has it. */
  readonly asOf?: string
  readonly next: string | null
}

/** How far a change has come. Its client keeps that, so any node can go on. `tally`: what the leader had done by its last response. */
const Cursor = Type.Object({ id: Type.String({ maxLength: 60 }), boundary: Boundary, tally: Tally })
type Cursor = Static<typeof Cursor>

const NOTHING: BulkPage = { tally: {}, spared: 0, idTaken: 0, left: 0, relatives: [], next: null }

/** `after`: the `next` of the last request. */
export async function changeMany(queue: QueueJobs, request: BulkRequest, after?: string): Promise<BulkPage> {
  const { action, phases, filter, isDryRun = false } = request
  const wanted = { action, phases: [...phases], ...(jobTestOf(filter) !== null && { filter: filter! }) }
  const change = { wanted, isDryRun }
  if (after !== undefined) return goOn(queue, change, parsed(Cursor, after, NO_CURSOR), NOTHING)
  const counted = request.asOf === undefined ? undefined : boundaryOf(queue, request.asOf)
  // These go first, since one that falls due becomes an unread event.
  const old = await dropOldDelayed(queue, change, counted?.shown?.at)
  const page = await begin(queue, change, counted)
  return old === 0
    ? page
    : { ...page, tally: { ...page.tally, scheduled: (page.tally.scheduled ?? 0) + old } }
}

/** Resolves with their number. */
async function dropOldDelayed(
  queue: QueueJobs,
  { wanted, isDryRun }: Change,
  upTo: number | undefined,
): Promise<number> {
  const { action, phases, filter } = wanted
  if (action === 'retry' || !phases.includes('scheduled') || !queue.hasHadRecords) return 0
  const request = { isDryRun, ...(filter && { filter }), ...(upTo !== undefined && { upTo }) }
  let sum = 0
  for (let after: number | null = -1; after !== null;) {
    const page: LeaderResponse<'dropOldDelayed'> = await queue.ask(
      'dropOldDelayed',
      { ...request, after },
      'COMMIT_TIMEOUT',
    )
    sum += page.count
    after = page.next
  }
  return sum
}

async function begin(
  queue: QueueJobs,
  { wanted, isDryRun }: Change,
  counted: Boundary | undefined,
): Promise<BulkPage> {
  const { action, phases } = wanted
  const hasFilter = wanted.filter !== undefined
  if (isDryRun && !hasFilter) return previewAll(queue, wanted)

  const takesUnread = takesUnreadIn(queue, wanted)
  const mayLeaveParked = action !== 'retry' && phases.includes('blocked') !== phases.includes('available')
  const view = (isDryRun && takesUnread) || mayLeaveParked ? await viewOfQueue(queue) : undefined
  const staysParked = view === undefined ? 0 : staysParkedOf(view, wanted)
  // Before the selection, so that no event becomes a job in between.
  const unread = !takesUnread
    ? 0
    : isDryRun
      ? (view!.unread ?? 0) - staysParked
      : await queue.ask('skipUnread', {
          ...(wanted.filter && { filter: wanted.filter }),
          ...(counted?.shown && { shown: counted.shown }),
          ...(staysParked > 0 && { sparesParked: true }),
        })
  const skipped = {
    ...NOTHING,
    ...(staysParked > 0 && { staysParked }),
    ...(unread > 0 && (hasFilter ? { unread } : { tally: { available: unread } })),
  }
  const { cursor: own, left, now } = await select(queue, { wanted, isDryRun })
  const cursor = { ...own, boundary: counted ?? own.boundary }
  const first = {
    ...skipped,
    ...(isDryRun && { asOf: asOfText(own, now, takesUnread ? eventsOf(queue, view!) : undefined) }),
  }
  if (left > JOBS_IN_FIRST_REQUEST) return { ...first, left, next: textOf(cursor) }
  return left === 0 ? first : goOn(queue, { wanted, isDryRun }, cursor, first)
}

type Change = { readonly wanted: Wanted; readonly isDryRun: boolean }

function takesUnreadIn(queue: QueueJobs, { action, phases }: Wanted): boolean {
  const hasTopic = subscribedTopicOf(queue.access.node.image, queue.name) !== undefined
  return hasTopic && action !== 'retry' && phases.includes('available')
}

/** Parked events are skipped together, and not by the states of their keys. So where some are blocked, all stay unless both states are meant. */
function staysParkedOf({ subscription }: QueueView, { action, phases }: Wanted): number {
  const { parked = 0, parkedBlocked = 0 } = subscription ?? {}
  if (
    action === 'retry' ||
    parkedBlocked === 0 ||
    phases.includes('blocked') === phases.includes('available')
  )
    return 0
  return phases.includes('blocked') ? parkedBlocked : parked
}

function eventsOf(queue: QueueJobs, { partitions, unread }: QueueView): ShownEvents {
  const ends: number[] = []
  for (const { partition, end } of partitions) ends[partition] = end ?? 0
  const topicId = queue.access.node.image.topic(queue.topicName)?.id ?? ''
  return { topicId, ends: Array.from(ends, end => end ?? 0), unread: unread ?? 0 }
}

/** The offsets of a topic that was made again since then name other events. */
function boundaryOf(queue: QueueJobs, asOf: string): Boundary {
  const boundary = parsed(Boundary, asOf, NO_BOUNDARY)
  const { shown } = boundary
  const isSame = shown?.events?.topicId === queue.access.node.image.topic(queue.topicName)?.id
  return shown === undefined || isSame ? boundary : { ...boundary, shown: { at: shown.at } }
}

function asOfText({ boundary }: Cursor, at: number, events: ShownEvents | undefined): string {
  return textOf({ ...boundary, shown: { at, ...(events && { events }) } })
}

async function select(
  queue: QueueJobs,
  change: Change,
): Promise<{ readonly cursor: Cursor; readonly left: number; readonly now: number }> {
  const id = queue.access.jobs.leaders.newCall()
  const { boundary, left, now } = await queue.ask('changeMany', { ...change, id, tally: {} })
  return { cursor: { id, boundary, tally: {} }, left, now }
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
  // Before the counts, so that the change takes no job which they lack.
  const { cursor, now } = await select(queue, { wanted, isDryRun: true })
  const view = await viewOfQueue(queue)
  const asOf = asOfText(cursor, now, takesUnreadIn(queue, wanted) ? eventsOf(queue, view) : undefined)
  const staysParked = staysParkedOf(view, wanted)
  const taken = { ...view, unread: Math.max(0, (view.unread ?? 0) - staysParked) }
  const preview = {
    ...NOTHING,
    ...previewOf(taken, wanted.action, wanted.phases),
    ...(staysParked > 0 && { staysParked }),
    asOf,
  }
  if (wanted.action === 'retry') return preview
  const { left, relatives } = await queue.ask('changeMany', { wanted, isDryRun: true, ...cursor })
  return { ...preview, left, relatives }
}

function textOf(value: Cursor | Boundary): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url')
}

const NO_CURSOR =
  'after is not the `next` of this change. Pass that unchanged, or leave it out to begin again'
const NO_BOUNDARY =
  'asOf is not that of a dry run. Pass that unchanged, or leave it out to take all that match now'

function parsed<Schema extends TSchema>(schema: Schema, text: string, fault: string): Static<Schema> {
  const value = parsedJson(Buffer.from(text, 'base64url').toString())
  if (Check(schema, value)) return value
  throw new DmqError('INVALID_REQUEST', fault)
}
