import { DmqError } from '../../../shared/base/errors.ts'
import { hasSubscription, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { groupIn } from '../../../shared/protocol/rest/named-path.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { served } from '../../jobs/faults.ts'
import { storageEndpoint } from '../context.ts'
import { requireStatuses } from '../queues/tracked-queue.ts'

export const handleReplayQueue = storageEndpoint(routes.replayQueueAtStorage, async (context, call) => {
  const { node, jobs, security } = context
  const queue = groupIn(call)
  const schedule = requireStatuses(context, queue)
  const access = security.accessOf(call.caller)
  requireAll(access, [
    onJobs(access, 'READ', topicOfQueue(node.image, queue)),
    onJobs(access, 'WRITE', schedule.name),
  ])
  if (!hasSubscription(node.image, queue))
    throw new DmqError(
      'INVALID_REQUEST',
      `a replay needs a queue that was created as a direct one, and ${queue} is none. Create another queue on its topic, with from`,
    )
  // This node repeats the call if the leader changes.
  const body = { ...call.body, requestId: call.body.requestId ?? jobs.tracked.newCall() }
  return { events: await served(schedule, jobs.tracked.ask('replay', schedule, { body }), 'COMMIT_TIMEOUT') }
})
