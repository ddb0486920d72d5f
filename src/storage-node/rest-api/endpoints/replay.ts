import { groupIn } from 'dmq-wire/rest/named-path'
import { topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { served } from '../../jobs/views/faults.ts'
import { storageEndpoint } from '../context.ts'
import { requireLog } from '../queues/queue-log.ts'

export const handleReplayQueue = storageEndpoint(routes.replayQueueAtStorage, async (context, call) => {
  const { node, jobs, security } = context
  const queue = groupIn(call)
  const schedule = requireLog(context, queue)
  const access = security.accessOf(call.caller)
  requireAll(access, [
    onJobs(access, 'READ', topicOfQueue(node.image, queue)),
    onJobs(access, 'WRITE', schedule.name),
  ])
  // This node repeats the call if the leader changes.
  const body = { ...call.body, requestId: call.body.requestId ?? jobs.leaders.newCall() }
  return served(schedule, jobs.leaders.ask('replay', schedule, { body }), 'COMMIT_TIMEOUT')
})
