// Purges, bulk retries and bulk removals. Each request checks all permissions that any part of its change needs.

import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { phasesToChange, purgedOf, stateOfPurge, totalOf } from '../../../shared/protocol/rest/bulk-counts.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { groupIn } from '../../../shared/protocol/rest/named-path.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { needsOfPurge, onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { visibleRelatives } from '../../../shared/rest/rights/visible.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import { QueueJobs } from '../../jobs/queue-jobs.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { openToChange, openToHandle, requireSearch } from '../queues/job-rights.ts'
import { requireServing } from './serving.ts'

type ChangeCall = CallOf<typeof routes.changeJobsAtStorage>

export const handleChangeJobs = storageEndpoint(routes.changeJobsAtStorage, async (context, call) => {
  const { body, caller } = call
  const { action, filter, dryRun: isDryRun, append, after } = body
  const phases = phasesToChange(action, body.state)
  const open = action === 'purge' && jobTestOf(filter) === null ? openToPurge : openToChangeMany
  const queue = await open(context, call, phases)
  const {
    tally,
    spared,
    left = 0,
    unread,
    relatives = [],
    staysDead,
    mayMiscount,
    next,
  } = await queue.changeMany({ action, phases, filter, isDryRun, append }, after)
  const counts = purgedOf(tally, phases)
  const flows = {
    relatives: visibleRelatives(context.security.accessOf(caller), relatives),
    isWhole: left === 0,
  }
  return {
    changed: totalOf(counts),
    counts,
    spared,
    ...(next !== null && left > 0 && { left }),
    ...(relatives.length > 0 && { flows }),
    ...(unread !== undefined && { unread }),
    ...(mayMiscount && { mayMiscount }),
    ...(staysDead && { staysDead }),
    ...(action === 'retry' && spared > 0 && { spared: 0, cancelled: spared }),
    next,
  }
})

async function openToPurge(
  context: StorageContext,
  call: ChangeCall,
  phases: readonly Phase[],
): Promise<QueueJobs> {
  const name = groupIn(call)
  requireServing(context)
  const queue = await QueueJobs.open(context, name)
  const { image } = context.node
  const access = context.security.accessOf(call.caller)
  const scheduleTopic = image.topic(scheduleNameOf(name))?.name ?? null
  const { letterTopic } = shareRulesOf(image.cluster, name)
  requireAll(access, needsOfPurge(access, { topics: queue.topicNames, letterTopic, scheduleTopic }, phases))
  return queue
}

async function openToChangeMany(
  context: StorageContext,
  call: ChangeCall,
  phases: readonly Phase[],
): Promise<QueueJobs> {
  const { action, filter, append, dryRun } = call.body
  const name = groupIn(call)
  const isOfDead = phases.join() === 'dead'
  const queue = await (isOfDead ? openToHandle(context, call) : openToChange(context, call))
  const access = context.security.accessOf(call.caller)
  // Also from a caller who may not know of the schedule, as for a purge.
  const schedule = isOfDead ? undefined : context.node.image.topic(scheduleNameOf(name))
  requireAll(access, [
    ...(schedule === undefined ? [] : [onJobs(access, 'WRITE', schedule.name)]),
    // Every reader of the topic sees these records, so here an operator needs the permission too.
    ...(append === true ? queue.topicNames.map(topic => onTopic('WRITE', topic)) : []),
  ])
  if (jobTestOf(filter) !== null) requireSearch(context, call.caller, queue.topics, phases)
  // Redrives of one queue take turns, which only one node can see to.
  const isCoordinator = context.peers.coordinatorOf(name) === context.broker.clusterView.brokerId
  if (action === 'retry' && phases.includes('dead') && dryRun !== true && !isCoordinator)
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `this node does not coordinate ${name}, and cannot retry its dead jobs. Ask a metadata node`,
    )
  return queue
}

/** For the route that has no cursor. The metadata node has checked the permissions. */
export const handlePurgeQueue = storageEndpoint(routes.purgeCoordinatedQueue, async (context, call) => {
  const { body } = call
  const state = body.state === 'waiting' ? 'retrying' : body.state
  const phases = phasesToChange('purge', stateOfPurge(body.letterTopic === undefined ? state : 'dead'))
  const tally = await (await QueueJobs.open(context, groupIn(call))).purge(phases)
  return body.counts === true ? purgedOf(tally, phases) : new Answer(204)
})
