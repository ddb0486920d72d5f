// The stages for the jobs that have a status. The leader of their schedule selects and changes them.

import { DmqError } from '../../../shared/base/errors.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import { PHASES, PHASES_OF } from '../../../shared/protocol/rest/job-phases.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Stepped } from '../../delivery/bulk/bulk-changes.ts'
import { statusesOf } from '../../delivery/job-store/statuses-of.ts'
import type { LeaderRequest } from '../../delivery/leader/tracked-client.ts'
import type { ScheduleFacts } from '../../delivery/operators/schedule-side.ts'
import { sumOf } from '../../delivery/subscription/cursor.ts'
import { served, statusesNotServed } from '../faults.ts'
import { type Bulk, count, dropsTopicRanges, hasAll, IN_TOPIC, type Stage } from './bulk.ts'
import { ownEndsOf } from './records.ts'

/** Unread events would be available jobs. Without a filter they are dropped and counted as those. */
export async function skipUnread(bulk: Bulk): Promise<void> {
  const { access, topics, sources, action, phases, test, isDryRun, done } = bulk
  const schedule = statusesOf(access.node.image, topics.queue)
  if (schedule === null || !sources.topic.isSubscribed || action === 'retry' || !phases.includes('available'))
    return
  const filter = test === null ? {} : { filter: bulk.filter! }
  const unread = isDryRun
    ? sumOf(
        (await sources.topic.count((await sources.statuses.facts()).cursor)).partitions.map(
          one => one.unread ?? 0,
        ),
      )
    : await served(schedule, access.jobs.tracked.ask('skipUnread', schedule, filter))
  if (test === null) count(bulk, 'available', unread)
  else if (unread > 0) done.unread = unread
}

/** Lets the leader select the jobs that are there now. Resolves with their number. */
export async function selectStatuses(bulk: Bulk, facts: ScheduleFacts): Promise<number> {
  return select(bulk, facts, await wantedFirst(bulk))
}

export const changeStatuses: Stage = async bulk =>
  bulk.cursor.leader === undefined || step(bulk, await wantedFirst(bulk))

/**
 * Where all jobs are tracked on a topic, a running job ends by its status, whatever becomes of its record. So before all records are
 * dropped and counted, the leader takes the jobs that have begun since the start, and lets no more begin.
 */
export const stopAdoption: Stage = async bulk => {
  const { cursor, access, topics, sources } = bulk
  const { isDirect, tracksAll } = shareRulesOf(access.node.image.cluster, topics.queue)
  if (!(dropsTopicRanges(bulk) && hasAll(bulk, IN_TOPIC) && tracksAll && !isDirect)) return true
  cursor.ends ??= ownEndsOf(bulk, (await sources.topic.count()).partitions)
  return selectAndStep(bulk, {
    ...wantedOf(bulk),
    phases: bulk.phases.filter(phase => phase !== 'dead'),
    adoptedSince: Math.max(0, cursor.scheduleEnd),
    removedBefore: cursor.ends,
  })
}

/** A record may have got a status after the leader has selected its jobs, and before the stage of the topic has come to it. */
export const changeAdopted: Stage = async bulk => {
  const { action, dropsRanges, isDryRun, cursor, access, topics } = bulk
  const { isDirect, tracksAll } = shareRulesOf(access.node.image.cluster, topics.queue)
  const droppedBefore = dropsTopicRanges(bulk) ? cursor.ends : undefined
  if (
    action === 'retry' ||
    isDryRun ||
    cursor.ends === undefined ||
    !(isDirect || tracksAll || droppedBefore)
  )
    return true
  const phases = bulk.phases.filter(phase => !dropsRanges || phase !== 'dead')
  const adopted = {
    adoptedSince: Math.max(0, cursor.scheduleEnd),
    ...(droppedBefore && { droppedBefore, dropsRecords: true }),
    ...(hasAll(bulk, IN_TOPIC) && { removedBefore: cursor.ends }),
  }
  return selectAndStep(bulk, { ...wantedOf(bulk), phases, ...adopted })
}

/** The jobs that have died during a purge of dead jobs have just lost their dead letters, but for those that died in the last moment. */
export const purgeLateDead: Stage = async bulk =>
  bulk.topics.isDirect ||
  !(bulk.dropsRanges && bulk.phases.includes('dead')) ||
  selectAndStep(bulk, { ...wantedOf(bulk), phases: ['dead'] }, true)

function wantedOf(bulk: Bulk): Wanted {
  const { action, phases, filter, test, dropsRanges } = bulk
  return {
    action,
    phases: [...phases],
    ...(test !== null && { filter: filter! }),
    takesQueued: action !== 'retry' && (dropsTopicRanges(bulk) || hasAll(bulk, IN_TOPIC)),
    takesLettered: dropsRanges,
  }
}

async function wantedFirst(bulk: Bulk): Promise<Wanted> {
  const lettersSince = bulk.phases.includes('dead') ? await bulk.sources.statuses.lettersSince() : undefined
  return {
    ...wantedOf(bulk),
    ...(lettersSince !== undefined && { lettersSince }),
    dropsRecords: dropsTopicRanges(bulk) && IN_TOPIC.some(phase => bulk.phases.includes(phase)),
    freesIds: bulk.dropsRanges && hasAll(bulk, PHASES_OF.unfinished),
  }
}

async function selectAndStep(bulk: Bulk, wanted: Wanted, dropsLetters = false): Promise<boolean> {
  if (bulk.cursor.leader !== undefined) return step(bulk, wanted, dropsLetters)
  return (await select(bulk, await scheduleFactsOf(bulk), wanted)) === 0
}

/** Throws if the queue has a schedule whose leader does not answer. */
export async function scheduleFactsOf({ access, topics, sources }: Bulk): Promise<ScheduleFacts> {
  const facts = await access.peers.retry(async () => {
    const told = await sources.statuses.facts()
    return told.schedule?.count === null && statusesOf(access.node.image, topics.queue) !== null
      ? UNKNOWN
      : told
  })
  if (facts !== UNKNOWN) return facts
  throw statusesNotServed(statusesOf(access.node.image, topics.queue)!)
}

async function select(bulk: Bulk, { tracked }: ScheduleFacts, wanted: Wanted): Promise<number> {
  const { access, topics, cursor, isDryRun = false } = bulk
  const schedule = statusesOf(access.node.image, topics.queue)
  if (schedule === null || tracked === undefined) return 0
  const id = access.jobs.tracked.newCall()
  const { boundary, left, followUps } = await ask(bulk, schedule, { id, wanted, isDryRun, tally: {} })
  await tellQueue(bulk, wanted, followUps)
  if (left > 0) cursor.leader = { id, boundary, tally: {} }
  bulk.done.left = left
  return left
}

/** `dropsLetters`: a purge of all dead jobs has dropped the dead letters already, and must see to later ones. */
async function step(bulk: Bulk, wanted: Wanted, dropsLetters = !bulk.dropsRanges): Promise<boolean> {
  const { access, topics, sources, cursor, done, isDryRun = false } = bulk
  const place = cursor.leader!
  const schedule = statusesOf(access.node.image, topics.queue)
  if (schedule === null) throw new DmqError('UNKNOWN_GROUP', `the schedule of ${topics.queue} was deleted`)
  const { tally, left, spared, idTaken, relatives, followUps, leftLetters } = await ask(bulk, schedule, {
    ...place,
    wanted,
    isDryRun,
  })
  // Nothing else tells the queue of these, so a failure must not make the caller repeat the step. Workers pass over such records.
  await tellQueue(bulk, wanted, followUps)
  // Single records are found only in a queue with one topic.
  if (leftLetters.length > 0 && topics.topics.length === 1) {
    const taken = await (dropsLetters
      ? sources.statuses.dropLeftLetters(leftLetters)
      : sources.statuses.finishRecords(leftLetters))
    if (wanted.takesLettered) count(bulk, 'dead', taken)
  }
  done.left = left
  done.relatives = relatives
  // A new leader begins a dry run again, so only its last response counts.
  if (left > 0 && isDryRun) return false
  for (const phase of PHASES) count(bulk, phase, (tally[phase] ?? 0) - (place.tally[phase] ?? 0))
  place.tally = tally
  if (left > 0) return false
  done.spared += spared
  if (idTaken > 0) done.staysDead = { deleted: 0, unusable: 0, idTaken, stalled: null }
  delete cursor.leader
  return true
}

/** What becomes of the records of removed jobs decides which stage counts them. */
async function tellQueue(
  bulk: Bulk,
  { phases, droppedBefore }: Wanted,
  all: Stepped['followUps'],
): Promise<void> {
  const { access, topics, cursor } = bulk
  const { jobs, node } = access
  const { queue } = topics
  const ends = all.filter(({ type }) => type !== 'remove')
  await jobs.tracked.followUp(queue, ends)
  const topic = node.image.topic(queue)
  const removals = all
    .filter(({ type, partition }) => type === 'remove' && partition < (topic?.rows.length ?? 0))
    .map(({ partition, offset }) => ({ topicId: topic!.id, partition, offset }))
  const results = removals.length === 0 ? [] : await jobs.leaders.change(queue, 'remove', removals)
  for (const [i, { partition, offset }] of removals.entries()) {
    if (results[i] === 'tooMany') cursor.strays = (cursor.strays ?? 0) + 1
    // The leader has left its count to the range, but it was in another state when that was dropped.
    const wasThere = results[i] === 'changed' || results[i] === 'wasRunning'
    if (wasThere && offset < (droppedBefore?.[partition] ?? 0))
      count(bulk, IN_TOPIC.find(one => phases.includes(one))!)
  }
}

function ask({ access }: Bulk, schedule: Topic, request: LeaderRequest<'changeMany'>): Promise<Stepped> {
  const asking = access.jobs.tracked.ask('changeMany', schedule, request)
  return served(schedule, asking, request.boundary && 'COMMIT_TIMEOUT')
}
