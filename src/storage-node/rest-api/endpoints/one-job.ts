import { scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { ChangedJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import type { JobAction } from '../../delivery/workers/leaders.ts'
import { lettersKnownSince } from '../../jobs/job-outcomes.ts'
import { onlyTopicOf } from '../../jobs/source.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { reachOf } from '../queues/flow-checks.ts'
import { openToChange, openToHandle, visibleJob } from '../queues/job-rights.ts'

export const handleFindJob = storageEndpoint(routes.findJobAtStorage, async (context, call) => {
  const queue = await openToHandle(context, call)
  const { all, ...lookup } = await queue.find(call.query)
  return { jobs: all.map(found => visibleJob(context, call.caller, queue.topics, found)), ...lookup }
})

export const handleShowOutcomes = storageEndpoint(routes.showOutcomesAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = await openToHandle(context, call)
  const { topics } = queue
  const positions = query.jobs.split(',').map(text => {
    const [partition, offset] = text.split(':').map(Number) as [number, number]
    return { partition, offset }
  })
  const jobs = await queue.outcomes(positions, query.since ?? 0)
  const knownSince = await lettersKnownSince(context, topics.isDirect ? null : topics.letters)
  const read = onTopic('READ', topics.letters?.name ?? '')
  if (jobs.every(({ reason }) => reason === null)) return { jobs, knownSince }
  if (!context.security.accessOf(caller).sees(read))
    return { jobs: jobs.map(job => ({ ...job, reason: null })), knownSince }
  context.security.audit.used(caller, read)
  return { jobs, knownSince }
})

export const handleRetryJob = storageEndpoint(routes.retryJobAtStorage, (context, call) =>
  act(context, call, 'retry'),
)
export const handleRemoveJob = storageEndpoint(routes.removeJobAtStorage, (context, call) =>
  act(context, call, 'remove'),
)

async function act(
  context: StorageContext,
  call: CallOf<typeof routes.retryJobAtStorage>,
  action: JobAction,
): Promise<ChangedJob> {
  const { body, caller } = call
  const queue = await openToChange(context, call)
  const access = context.security.accessOf(caller)
  const { found, isChanged } = await queue.act(
    body,
    action,
    ({ job: { phase } }) => {
      const owner = hasSubscription(context.node.image, queue.topics.queue)
        ? queue.topics.queue
        : onlyTopicOf(queue.topics).name
      if (phase === 'scheduled' || phase === 'completed')
        requireAll(access, [onJobs(access, 'WRITE', scheduleNameOf(owner))])
    },
    () => reachOf(context, caller),
  )
  return { job: visibleJob(context, caller, queue.topics, found), isChanged }
}
