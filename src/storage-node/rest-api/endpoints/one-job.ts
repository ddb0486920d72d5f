import type { ChangedJob } from 'dmq-wire/rest/one-job-schemas'
import { onTopic } from 'dmq-wire/security/acl'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { outcomesOf } from '../../jobs/views/job-outcomes.ts'
import type { JobAction } from '../../jobs/views/queue-jobs.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { reachOf } from '../queues/flow-checks.ts'
import { openToChange, openToHandle, visibleJob } from '../queues/job-rights.ts'

export const handleFindJob = storageEndpoint(routes.findJobAtStorage, async (context, call) => {
  const queue = openToHandle(context, call)
  const jobs = (await queue.find(call.query)).map(job => visibleJob(context, call.caller, queue, job))
  const { id } = call.query
  const until = id === undefined ? -1 : await queue.ask('takenUntil', { id })
  return { jobs, isIdTaken: until >= 0, takenUntil: until > 0 ? until : null }
})

export const handleShowOutcomes = storageEndpoint(routes.showOutcomesAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = openToHandle(context, call)
  const positions = query.jobs.split(',').map(text => {
    const [partition, offset] = text.split(':').map(Number) as [number, number]
    return { partition, offset }
  })
  const jobs = await outcomesOf(queue, positions)
  const read = onTopic('READ', queue.rules.letterTopic ?? '')
  const seesReasons = context.security.accessOf(caller).sees(read)
  if (seesReasons && jobs.some(({ reason }) => reason !== null)) context.security.audit.used(caller, read)
  return { jobs: seesReasons ? jobs : jobs.map(job => ({ ...job, reason: null })) }
})

export const handleRetryJob = storageEndpoint(routes.retryJobAtStorage, (context, call) =>
  act(context, call, call.body.resetsSteps ? 'restart' : 'retry'),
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
  const queue = openToChange(context, call)
  const access = context.security.accessOf(caller)
  const job = await queue.findOne(body)
  if (job.phase === 'scheduled' || job.phase === 'completed')
    requireAll(access, [onJobs(access, 'WRITE', queueLogNameOf(queue.name))])
  const changed =
    (body.ifState ?? job.phase) === job.phase
      ? await queue.act(job, action, job.status.children && reachOf(context, caller))
      : { isChanged: false }
  return { job: visibleJob(context, caller, queue, job), ...changed }
}
