import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { onStatuses } from 'dmq-wire/rest/change-needs'
import { groupIn } from 'dmq-wire/rest/named-path'
import { onTopic } from 'dmq-wire/security/acl'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { unknownJob } from '../../jobs/store/changes/steps.ts'
import { errorOf, served } from '../../jobs/views/faults.ts'
import { flowTreeOf } from '../../jobs/views/flow-tree.ts'
import { QueueJobs } from '../../jobs/views/queue-jobs.ts'
import type { StorageContext } from '../context.ts'
import { storageEndpoint } from '../context.ts'
import { reachOf } from '../queues/flow-checks.ts'
import { requireLog } from '../queues/queue-log.ts'
import { nameLeader } from './leader-hint.ts'

function queueLogOfFlows(context: StorageContext, queue: string): Topic {
  const schedule = requireLog(context, queue)
  return schedule
}

function nameIn({ id, runId }: { id?: string; runId?: string }): { id: string } | { runId: string } {
  if ((id === undefined) === (runId === undefined))
    throw new DmqError('INVALID_REQUEST', 'give either the id of a job, or its runId')
  return id === undefined ? { runId: runId! } : { id }
}

export const handleReadChildren = storageEndpoint(routes.readChildren, async (context, call) => {
  const { params, body, caller } = call
  if (body.skip !== undefined && (body.state === undefined || body.after !== undefined))
    throw new DmqError('INVALID_REQUEST', 'give skip with a state, and without after')
  const schedule = requireLog(context, params.groupId)
  const page = await served(schedule, context.jobs.leaders.ask('children', schedule, { body }))
  if (page === 'unknownJob') throw errorOf(unknownJob(body.id).error!)
  if (page === 'lockLost')
    throw new DmqError(
      'LOCK_LOST',
      `the attempt at the job ${JSON.stringify(body.id)} that has this lock counts no more`,
    )
  nameLeader(context, call, schedule)
  if (body.lock !== undefined || context.security.accessOf(caller).sees(onTopic('READ', schedule.name)))
    return page
  return { ...page, children: page.children.map(child => ({ ...child, result: null, reason: null })) }
})

export const handleShowFlow = storageEndpoint(routes.showFlowAtStorage, async (context, call) => {
  const queue = groupIn(call)
  const access = context.security.accessOf(call.caller)
  queueLogOfFlows(context, queue)
  const jobs = await flowTreeOf(context, queue, nameIn(call.query), {
    seesStatuses: other => access.sees(onStatuses(access, 'READ', other)),
    seesContent: other => access.sees(onTopic('READ', queueLogNameOf(other))),
  })
  return { jobs }
})

export const handleCancelFlow = storageEndpoint(routes.cancelFlowAtStorage, async (context, call) => {
  const queue = groupIn(call)
  queueLogOfFlows(context, queue)
  const reach = reachOf(context, call.caller)
  const name = nameIn(call.body)
  const jobs = new QueueJobs(context, queue)
  const { status } = await jobs.findOne({ ...name, first: call.body.first === true })
  const body = { changes: [{ cancel: { id: status.id, runId: status.runId! } }] }
  const changed = await jobs.ask('change', { body, ...(Array.isArray(reach) && { reach }) }, 'COMMIT_TIMEOUT')
  const { error, count, pending } = changed.results[0]!
  if (error !== undefined) throw errorOf(error)
  return { isChanged: count! > 0, ...(pending && { pending }) }
})

export const handleAwaitFlow = storageEndpoint(routes.awaitFlowAtStorage, (context, call) =>
  new QueueJobs(context, groupIn(call)).ask('awaitFlows', call.body),
)
