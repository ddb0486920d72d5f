import { DmqError } from '../../../shared/base/errors.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import { scheduleNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import type { ChangedJob, FoundJob, WhichJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { olderRecordsText } from '../../../shared/protocol/rest/queue-counts.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { JobAction } from '../../delivery/workers/leaders.ts'
import { JobActions } from '../../jobs/job-actions.ts'
import { type Found, JobFinder, type QueueTopics } from '../../jobs/job-finder.ts'
import { lettersKnownSince, outcomesOf } from '../../jobs/job-outcomes.ts'
import { actOnTracked, findAny } from '../../jobs/tracked-job.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { requireLevel } from '../queues/level.ts'
import { bareStatus } from '../queues/tracked-queue.ts'
import { requireServing } from './serving.ts'

export const handleFindJob = storageEndpoint(
  routes.findJobAtStorage,
  async (context, { params, query, caller }) => {
    const topics = await topicsOf(context, nameIn(params.groupId, query), caller)
    const finder = new JobFinder(context, topics)
    const jobs = (await findAny(context, topics, finder, query)).map(found =>
      visibleJob(context, caller, found),
    )
    return {
      jobs,
      searchedBackTo: finder.searchedBackTo,
      mayHaveMissed: finder.mayHaveMissed,
      ...finder.taken,
    }
  },
)

export const handleShowOutcomes = storageEndpoint(
  routes.showOutcomesAtStorage,
  async (context, { params, query, caller }) => {
    const topics = await topicsOf(context, nameIn(params.groupId, query), caller)
    const jobs = await outcomesOf(context, topics, query.jobs.split(','), query.since)
    const knownSince = await lettersKnownSince(context, topics.letters)
    const read = onTopic('READ', topics.letters?.name ?? '')
    if (jobs.every(({ reason }) => reason === null)) return { jobs, knownSince }
    if (!context.security.accessOf(caller).sees(read))
      return { jobs: jobs.map(job => ({ ...job, reason: null })), knownSince }
    context.security.audit.used(caller, read)
    return { jobs, knownSince }
  },
)

export const handleRetryJob = storageEndpoint(routes.retryJobAtStorage, (context, call) =>
  act(context, call, 'retry'),
)
export const handleRemoveJob = storageEndpoint(routes.removeJobAtStorage, (context, call) =>
  act(context, call, 'remove'),
)

async function act(
  context: StorageContext,
  { params, query, body, caller }: CallOf<typeof routes.retryJobAtStorage>,
  action: JobAction,
): Promise<ChangedJob> {
  const topics = await topicsOf(context, nameIn(params.groupId, query), caller)
  requireLevel(context, messages.changeJobs, `to ${action} a single job needs`)
  const { name, config } = topics.topic
  if (config[COPY_OF])
    throw new DmqError('INVALID_TOPIC', `${name} is being copied. Run first: dmq topic promote ${name}`)

  const records = context
  const access = context.security.accessOf(caller)
  const changed = await records.peers.retry<ChangedJob>(async () => {
    const finder = new JobFinder(records, topics)
    const all = await findAny(context, topics, finder, body)
    // A job that is on its way is in the schedule and in the queue for a moment, and must not pass for two.
    const now = context.broker.expiryClock.epoch()
    if (all.length > 1 && all.some(({ job }) => job.state === 'scheduled' && job.dueAt! <= now))
      return UNKNOWN
    const found = onlyOf(all, body, topics.queue, finder)
    const { state, status } = found.job
    if (state === 'scheduled' || (status !== undefined && state === 'done'))
      requireAll(access, [onJobs(access, 'WRITE', scheduleNameOf(name))])
    const acted = await (status === undefined
      ? new JobActions(records, topics)[action](await finder.withLetters(found))
      : actOnTracked(context, topics, found, action))
    return acted === 'moved'
      ? UNKNOWN
      : { job: visibleJob(context, caller, found), isChanged: acted === 'changed' }
  })
  if (changed !== UNKNOWN) return changed
  throw new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `the job is on its way into the queue or into the dead-letter queue, and nothing was done. Try again; dmq explain queue ${topics.queue} says more`,
  )
}

function onlyOf(
  all: readonly Found[],
  { id, partition = 0, offset }: WhichJob,
  queue: string,
  { searchedBackTo, mayHaveMissed }: JobFinder,
): Found {
  // An id may be used again, so a job that is done says nothing of an older one.
  const isUndecided = mayHaveMissed && all.every(({ job }) => job.state === 'done')
  if (all.length === 1 && !isUndecided) return all[0]!
  const name =
    id === undefined ? `at ${partition}:${offset}` : `with the id ${JSON.stringify(id.slice(0, 200))}`
  if (isUndecided)
    throw new DmqError(
      'SEARCH_INCOMPLETE',
      `the queue ${queue} has no unfinished or dead job ${name} since ${timeText(searchedBackTo!)}. ${olderRecordsText(id)}. Nothing was done`,
    )
  if (all.length === 0)
    throw new DmqError(
      'UNKNOWN_JOB',
      `the queue ${queue} has no ${searchedBackTo === null ? '' : 'unfinished or dead '}job ${name}`,
    )
  const jobs = all.map(({ job: { state, partition, offset } }) => ({ state, partition, offset }))
  const listed = jobs.map(({ state, partition, offset }) =>
    offset === null ? 'one is scheduled' : `${partition}:${offset} is ${state}`,
  )
  throw new DmqError(
    'AMBIGUOUS_JOB',
    `the queue ${queue} has ${all.length} jobs ${name}: ${listed.join(', ')}. Name one by its partition and offset; a scheduled one can be cancelled or rescheduled`,
    { jobs },
  )
}

async function topicsOf(context: StorageContext, queue: string, caller: Caller): Promise<QueueTopics> {
  requireServing(context)
  const names = await context.jobs.queues.topicsOf(queue)
  const { image } = context.node
  const access = context.security.accessOf(caller)
  const { letterTopic } = shareRulesOf(image.cluster, queue)
  requireAll(
    access,
    [...names, ...(letterTopic === null ? [] : [letterTopic])].map(name => onJobs(access, 'READ', name)),
  )
  const topic = image.topic(names[0] ?? '')
  if (topic === undefined || names.length > 1)
    throw new DmqError(
      'INVALID_REQUEST',
      `the share group ${queue} reads ${names.length} topics, and single jobs are found only in a queue with one`,
    )

  const schedule = image.topic(scheduleNameOf(topic.name))
  const hasSchedule =
    schedule !== undefined &&
    scheduleTargetOf(schedule) === topic.name &&
    !schedule.config[COPY_OF] &&
    access.sees(onTopic('DESCRIBE', schedule.name))
  return {
    queue,
    topic,
    letters: image.topic(letterTopic ?? '') ?? null,
    schedule: hasSchedule ? schedule : null,
  }
}

/** An operator handles jobs without seeing what is in them. */
function visibleJob({ security }: StorageContext, caller: Caller, { job: whole, source }: Found): FoundJob {
  const schedule = scheduleTargetOf(source) === null ? scheduleNameOf(source.name) : source.name
  const seesStatus = whole.status === undefined || security.accessOf(caller).sees(onTopic('READ', schedule))
  const job = seesStatus ? whole : { ...whole, status: bareStatus(whole.status!) }
  const read = onTopic('READ', source.name)
  if (!security.accessOf(caller).sees(read))
    return { ...job, id: job.state === 'scheduled' ? job.id : null, reason: null, record: null }
  security.audit.used(caller, read)
  return job
}
