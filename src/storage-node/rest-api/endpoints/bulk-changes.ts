// Purges, bulk retries and bulk removals. Each request checks all permissions that any part of its change needs.

import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { phasesToChange, purgedOf, totalOf } from 'dmq-wire/rest/bulk-counts'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { groupIn } from 'dmq-wire/rest/named-path'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { onJobs, permissionsForPurge, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { visibleRelatives } from '../../../shared/rest/rights/visible.ts'
import { jobTestOf } from '../../jobs/store/job-filter.ts'
import { changeMany } from '../../jobs/views/bulk.ts'
import { QueueJobs } from '../../jobs/views/queue-jobs.ts'
import { requireServing } from '../../node/serving.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { openToChange, openToHandle, requireSearch } from '../queues/job-rights.ts'

type ChangeCall = CallOf<typeof routes.changeJobsAtStorage>

export const handleChangeJobs = storageEndpoint(routes.changeJobsAtStorage, async (context, call) => {
  const { body, caller } = call
  const { action, filter, dryRun: isDryRun, after } = body
  const phases = phasesToChange(action, body.state)
  const open = action === 'purge' && jobTestOf(filter) === null ? openToPurge : openToChangeMany
  const queue = open(context, call, phases)
  const { tally, spared, left, unread, staysParked, relatives, idTaken, pending, asOf, next } =
    await changeMany(queue, { action, phases, filter, isDryRun, asOf: body.asOf }, after)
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
    ...(staysParked !== undefined && { staysParked }),
    ...(idTaken > 0 && { staysDead: { idTaken } }),
    ...(action === 'retry' && spared > 0 && { spared: 0, cancelled: spared }),
    ...(pending && { pending }),
    ...(asOf !== undefined && { asOf }),
    next,
  }
})

function openToPurge(context: StorageContext, call: ChangeCall, phases: readonly Phase[]): QueueJobs {
  requireServing(context)
  const queue = new QueueJobs(context, groupIn(call))
  const access = context.security.accessOf(call.caller)
  const topics = {
    topics: [queue.topicName],
    letterTopic: queue.rules.letterTopic,
    scheduleTopic: queueLogNameOf(queue.name),
  }
  requireAll(access, permissionsForPurge(access, topics, phases))
  return queue
}

function openToChangeMany(context: StorageContext, call: ChangeCall, phases: readonly Phase[]): QueueJobs {
  const isOfDead = phases.join() === 'dead'
  const queue = (isOfDead ? openToHandle : openToChange)(context, call)
  const access = context.security.accessOf(call.caller)
  if (!isOfDead) requireAll(access, [onJobs(access, 'WRITE', queueLogNameOf(queue.name))])
  if (jobTestOf(call.body.filter) !== null) requireSearch(context, call.caller, queue, phases)
  return queue
}
