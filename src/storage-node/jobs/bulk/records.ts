// The stage for the jobs whose records the share group has yet to finish.

import { DmqError } from '../../../shared/base/errors.ts'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { DyingJobs } from '../../../shared/protocol/peers/queue-messages.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { phasesOfRecords, recordStateOf } from '../../../shared/protocol/rest/older-words.ts'
import type { QueuePartition } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { NEXT_RUN } from '../../../shared/protocol/rest/tracked-limits.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { endsOf } from '../../delivery/operators/queues.ts'
import { searchedOf } from '../searched.ts'
import type { Found } from '../source.ts'
import { positionOf, requireDecided } from '../sources/positions.ts'
import { hasRunHeader } from '../sources/status-source.ts'
import { type Bulk, count, dropsTopicRanges, hasAll, IN_TOPIC, PAGE, type Stage } from './bulk.ts'

export const changeRecords: Stage = async bulk => {
  const { action, dropsRanges, sources, cursor } = bulk
  // The stage of the dead letters drops the dead jobs that still wait for theirs.
  const isMeant = (phase: Phase): boolean =>
    action === 'retry'
      ? phase === 'retrying'
      : recordStateOf(phase) !== null && !(dropsRanges && phase === 'dead')
  const phases = bulk.phases.filter(isMeant)
  if (phases.length === 0 || sources.topic.isSubscribed) return true
  if (dropsTopicRanges(bulk)) return hasAll(bulk, IN_TOPIC) ? dropAll(bulk) : dropStates(bulk, phases)
  cursor.ends ??= endsOf((await sources.topic.count()).partitions)
  return changePage(bulk, phases)
}

/** Statuses name only records of the topic with the name of their queue. */
export function ownEndsOf({ topics }: Bulk, partitions: readonly QueuePartition[]): number[] {
  return endsOf(partitions.filter(({ topic }) => topic === topics.queue))
}

/** Counts those that are not left over from jobs which the leader of the schedule has counted. */
function countRecords(bulk: Bulk, phase: Phase, records: number): void {
  const { strays = 0 } = bulk.cursor
  count(bulk, phase, records - strays)
  if (strays > 0) bulk.cursor.strays = Math.max(0, strays - records)
}

async function dropAll(bulk: Bulk): Promise<true> {
  await untilLettersAreWritten(bulk)
  const partitions = await bulk.access.jobs.queues.dropAll(bulk.topics.queue)
  const dropped = phasesOfRecords(partitions)
  for (const phase of IN_TOPIC) countRecords(bulk, phase, dropped[phase]!)
  // Those that have died since were running when the purge began. The others cannot get their dead letters.
  count(bulk, 'running', dropped.dead!)
  bulk.cursor.ends = ownEndsOf(bulk, partitions)
  return true
}

/** A purge of the unfinished jobs leaves the dead ones, and a job that is dropped before its dead letter is written gets none. */
async function untilLettersAreWritten({ access, sources }: Bulk): Promise<void> {
  const nameOf = ({ topic, partition, since }: DyingJobs): string => `${since} ${partition} ${topic}`
  let first: Set<string> | undefined
  await access.peers.retry(async () => {
    const { partitions, dyingJobs = [] } = await sources.topic.count()
    first ??= new Set(dyingJobs.map(nameOf))
    const isStuck = partitions.some(({ letterFault, end }) => letterFault !== null || end === null)
    return !isStuck && dyingJobs.some(jobs => first!.has(nameOf(jobs))) ? UNKNOWN : null
  })
}

async function dropStates(bulk: Bulk, phases: readonly Phase[]): Promise<true> {
  const { access, topics, sources, cursor } = bulk
  const { partitions } = await sources.topic.count()
  // A job whose backoff ends in between is met by the second.
  if (phases.includes('retrying'))
    count(bulk, 'retrying', await access.jobs.queues.drop(topics.queue, 'waiting', partitions))
  if (phases.includes('available'))
    countRecords(bulk, 'available', await access.jobs.queues.drop(topics.queue, 'available', partitions))
  cursor.ends = ownEndsOf(bulk, partitions)
  return true
}

/** It goes by the offsets, so it meets each record once, whatever its job does meanwhile. */
async function changePage(bulk: Bulk, phases: readonly Phase[]): Promise<boolean> {
  const { sources, test, cursor } = bulk
  const request = { after: cursor.after ?? null, limit: PAGE.jobs, filter: test }
  const records = await sources.topic.walk(phases.length === 1 ? phases[0]! : null, request, {
    ends: cursor.ends!,
  })
  if (records.isComplete === false)
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `a partition of ${bulk.topics.queue} has no leader that answers, so its jobs cannot be found. Try again`,
    )
  const { jobs, next } = await sources.statuses.addedTo(records, request)
  const meant = jobs.filter(
    ({ job }) => phases.includes(job.phase as Phase) && (test?.(searchedOf(job)) ?? true),
  )
  const { plain = [], tracked = [] } = Object.groupBy(meant, ({ owner }) =>
    owner === sources.topic ? 'plain' : 'tracked',
  )
  await changeTracked(bulk, tracked)
  await changePlain(bulk, plain)
  if (next !== null) cursor.after = next
  return next === null
}

async function changeTracked(bulk: Bulk, all: readonly Found[]): Promise<void> {
  const { action, isDryRun, done } = bulk
  const hasLeaderTaken = action !== 'retry' && hasAll(bulk, IN_TOPIC)
  await inParallel(all, PAGE.atOnce, async found => {
    const { phase, status } = found.job
    if (hasLeaderTaken && phase !== 'dead') return
    if (action !== 'retry' && phase !== 'dead' && status!.fields[NEXT_RUN]) done.spared += 1
    else if (isDryRun || (await found.owner.act(found, action === 'retry' ? action : 'remove')) === 'changed')
      count(bulk, phase as Phase)
  })
}

async function changePlain(bulk: Bulk, all: readonly Found[]): Promise<void> {
  const { access, topics, action, isDryRun } = bulk
  const positions = all.map(found => positionOf(found.source, found))
  const results =
    isDryRun || all.length === 0
      ? []
      : await access.jobs.leaders.change(topics.queue, action === 'retry' ? action : 'remove', positions)
  // Where all jobs are tracked, one that has begun since it was listed has a status now. The next stage counts that.
  const { tracksAll } = shareRulesOf(access.node.image.cluster, topics.queue)
  for (const [i, { job, isSuperseded }] of all.entries()) {
    const isTaken = isDryRun || results[i] === 'changed' || (results[i] === 'wasRunning' && !tracksAll)
    if (!isTaken || isSuperseded) continue
    if (hasRunHeader(job)) countRecords(bulk, job.phase as Phase, 1)
    else count(bulk, job.phase as Phase)
  }
  requireDecided(topics.queue, results)
}
