import { DmqError } from '../../../shared/base/errors.ts'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { startIn, subscribedTopicOf } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { groupIn } from '../../../shared/protocol/rest/named-path.ts'
import type { QueueRow } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { visibleQueue } from '../../../shared/rest/rights/visible.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import { directScheduleOf } from '../../delivery/job-store/statuses-of.ts'
import { served } from '../../jobs/faults.ts'
import { QueueJobs } from '../../jobs/queue-jobs.ts'
import { countRetryReasons, isOfRetries } from '../../jobs/retry-reasons.ts'
import type { StorageContext } from '../context.ts'
import { storageEndpoint } from '../context.ts'
import { openToList, type QueueCall, requireSearch } from '../queues/job-rights.ts'

const LIMIT = 100
const QUEUES_AT_ONCE = 4

export const handleOpenQueue = storageEndpoint(routes.openQueue, async (context, call) => {
  const queue = groupIn(call)
  const { isNew } = await context.jobs.queues.open(queue, call.body)
  const { image } = context.node
  const topic = call.body.topic === undefined ? undefined : subscribedTopicOf(image, queue)
  const schedule = directScheduleOf(image, queue)
  const from = startIn(shareRulesOf(image.cluster, queue).subscription?.from ?? '')
  // An event that is written after the response must lie behind `latest`.
  if (topic !== undefined && !topic.config[COPY_OF] && schedule !== null && from !== 'shareGroup')
    await served(schedule, context.jobs.tracked.ask('cursor', schedule, {}))
  return { isNew, version: context.node.image.version }
})

export const handleListCoordinatedQueues = storageEndpoint(routes.listCoordinatedQueues, async context => {
  const { queues } = context.jobs
  const rows: QueueRow[] = []
  await inParallel(await queues.coordinated(), QUEUES_AT_ONCE, async name => {
    try {
      const {
        settings: _,
        workers: __,
        partitions: ___,
        ...row
      } = await (await QueueJobs.open(context, name)).count()
      rows.push(row)
    } catch (error) {
      // It was deleted meanwhile.
      if (!(error instanceof DmqError && error.code === 'UNKNOWN_GROUP')) throw error
    }
  })
  return { queues: rows }
})

export const handleDescribeQueue = storageEndpoint(routes.describeQueueAtStorage, async (context, call) => {
  const queue = await (await QueueJobs.open(context, groupIn(call))).count()
  return visibleQueue(context.security.accessOf(call.caller), queue)
})

export const handleListJobs = storageEndpoint(routes.listJobsAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = await QueueJobs.open(context, groupIn(call))
  const access = context.security.accessOf(caller)
  const topics = queue.topicNames.filter(
    topic => (query.topic ?? topic) === topic && access.sees(onTopic('DESCRIBE', topic)),
  )
  const reads = topics.map(topic => onTopic('READ', topic)).filter(need => access.sees(need))
  for (const need of reads) context.security.audit.used(caller, need)
  return queue.listByOffset({
    state: query.state === 'acquired' ? 'running' : query.state,
    partition: query.partition,
    from: query.from ?? 0,
    limit: query.limit ?? LIMIT,
    topics,
    readable: reads.map(({ resourceName }) => resourceName),
  })
})

export const handleListLetters = storageEndpoint(routes.listLettersAtStorage, async (context, call) => {
  const { query } = call
  const queue = await openToReadDead(context, call)
  return queue.dead.letters({ ...query, limit: query.limit ?? LIMIT })
})

export const handleCountReasons = storageEndpoint(routes.countReasonsAtStorage, async (context, call) => {
  const { query, caller } = call
  const { state = 'dead', before } = query
  if (before !== undefined && isOfRetries(before) !== (state === 'retrying'))
    throw new DmqError(
      'INVALID_REQUEST',
      `before is a cursor of another state; expected the next of a count of ${state} jobs`,
    )
  if (state === 'retrying') {
    const listed = await openToList(context, call)
    requireSearch(context, caller, listed.topics, [state])
    return countRetryReasons(listed, jobTestOf(query), before, context.clock)
  }
  const queue = await openToReadDead(context, call)
  if (queue.topics.letters === null && (await queue.count()).dead !== 0)
    requireSearch(context, caller, queue.topics, ['dead'])
  return queue.dead.countReasons(jobTestOf(query), query.before)
})

/** Throws if there is no such queue, or the caller may not read its dead letters. */
async function openToReadDead(context: StorageContext, call: QueueCall): Promise<QueueJobs> {
  const { caller } = call
  const name = groupIn(call)
  const queue = await QueueJobs.open(context, name)
  const { letterTopic } = shareRulesOf(context.node.image.cluster, name)
  if (letterTopic === null) return queue
  const need = onTopic('READ', letterTopic)
  if (!context.security.accessOf(caller).may(need)) throw refusal(caller, need)
  context.security.audit.used(caller, need)
  return queue
}

export const handleResumeQueue = storageEndpoint(routes.resumeCoordinatedQueue, async (context, call) => {
  const group = groupIn(call)
  for (const { id: topicId, name, rows } of call.body.topics.flatMap(
    one => context.node.image.topic(one) ?? [],
  ))
    if ((await context.jobs.leaders.hold({ group, topicId, holdMs: -1 }, [...rows.keys()])).includes(UNKNOWN))
      throw new DmqError(
        'LEADER_NOT_AVAILABLE',
        `a partition of ${name} has no leader, and is still held; try again`,
      )
  const schedule = directScheduleOf(context.node.image, group)
  if (schedule !== null && (await context.jobs.tracked.ask('hold', schedule, { holdMs: -1 })) === UNKNOWN)
    throw new DmqError('LEADER_NOT_AVAILABLE', `${schedule.name} has no leader, and is still held; try again`)
  return new Answer(204)
})

export const handleRedriveQueue = storageEndpoint(routes.redriveCoordinatedQueue, async (context, call) =>
  (await QueueJobs.open(context, groupIn(call))).redrive(call.body),
)

export const handleDeleteQueue = storageEndpoint(routes.deleteCoordinatedQueue, async (context, call) => {
  await context.jobs.queues.delete(groupIn(call))
  return new Answer(204)
})
