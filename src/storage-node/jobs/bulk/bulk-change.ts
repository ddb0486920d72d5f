// Purges, bulk retries and bulk removals. A change goes through the places that store jobs in the order in which jobs move, so one that
// moves meanwhile is met in a later place.

import { Check } from 'typebox/value'
import { commandLine } from '../../../shared/base/command-line.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { ownPhasesOf, previewOf } from '../../../shared/protocol/rest/bulk-counts.ts'
import type { QueueView } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { parsedJson } from '../../../shared/where/comparison.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import { endsOf } from '../../delivery/operators/queues.ts'
import { firstRedrivePlace } from '../dead/redrive.ts'
import type { OpenQueue } from '../source.ts'
import { type Bulk, type BulkRequest, Cursor, type Done, PAGE, type Stage } from './bulk.ts'
import { changeDelayed } from './delayed.ts'
import { changeLetters } from './letters.ts'
import { countElsewhere, epochsOf } from './miscounts.ts'
import { changeRecords } from './records.ts'
import {
  changeAdopted,
  changeStatuses,
  purgeLateDead,
  scheduleFactsOf,
  selectStatuses,
  skipUnread,
  stopAdoption,
} from './statuses.ts'

/** Statuses go before the topic, since a job whose record alone is dropped runs again. */
const STAGES: readonly Stage[] = [
  changeStatuses,
  changeDelayed,
  stopAdoption,
  changeRecords,
  changeAdopted,
  changeLetters,
  purgeLateDead,
]

/** A request begins no further step after this time, so its client can show progress. */
const REQUEST_MS = 1_000

export type BulkPage = Done & { readonly next: string | null; readonly mayMiscount?: boolean }

export function bulkOf(open: OpenQueue, request: BulkRequest): Bulk {
  const { topics } = open
  const test = jobTestOf(request.filter)
  return {
    ...request,
    ...open,
    phases: ownPhasesOf(topics.queue, topics.schedule?.name, request.phases),
    test,
    dropsRanges: request.action === 'purge' && test === null && request.isDryRun !== true,
    cursor: { stage: 0, scheduleEnd: -1 },
    done: { tally: {}, spared: 0 },
  }
}

/** One request of a change. `after`: the `next` of the last one. */
export async function changeSome(bulk: Bulk, after: string | undefined): Promise<BulkPage> {
  const { cursor, done, access } = bulk
  const stopAt = access.clock.monotonic() + REQUEST_MS
  const page = (): BulkPage => ({
    ...done,
    mayMiscount: cursor.epochs !== undefined && cursor.epochs !== epochsOf(bulk),
    next: cursor.stage < STAGES.length ? Buffer.from(JSON.stringify(cursor)).toString('base64url') : null,
  })
  if (after !== undefined) Object.assign(cursor, cursorIn(after))
  // A client that misses the first response begins again, and would never hear of the jobs that this request has changed.
  else if ((await begin(bulk)) > PAGE.jobs) return page()
  while (cursor.stage < STAGES.length) {
    try {
      if (await STAGES[cursor.stage]!(bulk)) {
        cursor.stage += 1
        delete cursor.after
      }
    } catch (error) {
      // The client is to hear how far it has come. Its next request gets the error, if that lasts.
      if (error instanceof DmqError && Object.keys(done.tally).length > 0) break
      throw error
    }
    if (access.clock.monotonic() >= stopAt) break
  }
  return page()
}

/** Fixes which jobs are meant, and changes nothing. Resolves with about how many there are to look at. */
async function begin(bulk: Bulk): Promise<number> {
  const { access, topics, action, phases, isDryRun, dropsRanges, cursor } = bulk
  const copy = access.node.image.topic(scheduleNameOf(topics.queue))
  if (dropsRanges && copy?.config[COPY_OF] && phases.includes('running') && phases.length > 1)
    throw new DmqError(
      'INVALID_TOPIC',
      `${copy.name} is being copied. Run first: ${commandLine('topic promote', [copy.name])}`,
    )
  // Before the selection, so that no event becomes a job in between.
  await skipUnread(bulk)
  const facts = await scheduleFactsOf(bulk)
  cursor.scheduleEnd = facts.leader?.end ?? -1
  const selected = await selectStatuses(bulk, facts)
  // After the selection, so a job whose dead letter is written in between is in one of the two. One that is retried and dies again is in neither.
  if (
    action === 'retry' &&
    phases.includes('dead') &&
    !isDryRun &&
    topics.letters !== null &&
    !topics.isDirect
  )
    cursor.redrive = await firstRedrivePlace(access, topics)
  // The jobs that earlier stages make due get records, and may fail before the stage of the topic.
  if (action === 'retry' && phases.includes('retrying') && !bulk.sources.topic.isSubscribed)
    cursor.ends = endsOf((await bulk.sources.topic.count()).partitions)
  const others = isDryRun ? 0 : await countElsewhere(bulk, facts)
  if (others > 0) cursor.epochs = epochsOf(bulk)
  return Math.max(selected, others)
}

/** Without a filter the counts of a queue tell what a change would take. Only the flows need a look at the jobs, and get one step. */
export async function previewAll(bulk: Bulk, queue: QueueView): Promise<BulkPage> {
  const preview = previewOf(queue, bulk.action, bulk.phases)
  const facts = bulk.action !== 'retry' && queue.settings?.direct ? await bulk.sources.statuses.facts() : null
  if (facts?.leader !== undefined && (await selectStatuses(bulk, facts)) > 0) await changeStatuses(bulk)
  return { ...bulk.done, ...preview, next: null }
}

function cursorIn(text: string): Cursor {
  const cursor = parsedJson(Buffer.from(text, 'base64url').toString())
  if (Check(Cursor, cursor) && /^([-\d. :,]+)?$/.test(cursor.after ?? '')) return cursor
  throw new DmqError(
    'INVALID_REQUEST',
    'after is not the `next` of this change. Pass that unchanged, or leave it out to begin again',
  )
}
