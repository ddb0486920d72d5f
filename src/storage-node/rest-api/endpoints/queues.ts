import { DmqError } from 'dmq-wire/base/errors'
import { groupIn } from 'dmq-wire/rest/named-path'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { onTopic } from 'dmq-wire/security/acl'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { timeoutOf } from '../../../shared/io/clock.ts'
import { awaitsMigration } from '../../../shared/metadata/old-queues.ts'
import { redriveGroupOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { hasSubscription, startIn, subscribedTopicOf } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleQueue } from '../../../shared/rest/rights/visible.ts'
import { RETRY_TIMEOUT_MS } from '../../broker/peer-client.ts'
import { logOfQueue } from '../../jobs/log/log-of-queue.ts'
import { hasOwnJobsIn } from '../../jobs/migration/old-own-records.ts'
import { jobTestOf } from '../../jobs/store/job-filter.ts'
import { served } from '../../jobs/views/faults.ts'
import { QueueJobs } from '../../jobs/views/queue-jobs.ts'
import { viewOfQueue } from '../../jobs/views/queue-view.ts'
import { countReasons } from '../../jobs/views/reasons.ts'
import { deadJobsAsLetters, jobsAsRecords } from '../../jobs/views/record-views.ts'
import { noCoordinator } from '../../share-groups/coordinator-side.ts'
import { storageEndpoint } from '../context.ts'
import { requireSearch } from '../queues/job-rights.ts'

const LIMIT = 100
const QUEUES_AT_ONCE = 4

/** Reserves the name of a queue. With a `topic` it resolves when the queue serves. */
export const handleOpenQueue = storageEndpoint(routes.openQueue, async (context, call) => {
  const { node, jobs, broker, clock } = context
  const queue = groupIn(call)
  const { version, topic } = call.body
  await broker.waitForMetadata(image => image.version >= version, timeoutOf(clock, RETRY_TIMEOUT_MS))
  const { isNew } = await jobs.groups.reserve(queue, node.image.version >= version && topic !== undefined)
  if (node.image.version < version) throw noCoordinator(queue)
  const log = topic === undefined ? null : logOfQueue(node.image, queue)
  const source = subscribedTopicOf(node.image, queue)
  const from = startIn(shareRulesOf(node.image.cluster, queue).subscription?.from ?? '')
  // An event that is written after the response must lie behind `latest`.
  if (log !== null && source !== undefined && !source.config[COPY_OF] && from !== 'shareGroup')
    await served(log, jobs.leaders.ask('cursor', log, {}))
  return { isNew, version: node.image.version }
})

export const handleListCoordinatedQueues = storageEndpoint(routes.listCoordinatedQueues, async context => {
  const rows: QueueRow[] = []
  const names = (await context.jobs.groups.coordinated()).filter(name =>
    hasSubscription(context.node.image, name),
  )
  await inParallel(names, QUEUES_AT_ONCE, async name => {
    try {
      const {
        settings: _,
        workers: __,
        partitions: ___,
        ...row
      } = await viewOfQueue(new QueueJobs(context, name))
      rows.push(row)
    } catch (error) {
      // It was deleted meanwhile.
      if (!(error instanceof DmqError && error.code === 'UNKNOWN_GROUP')) throw error
    }
  })
  return { queues: rows }
})

export const handleDescribeQueue = storageEndpoint(routes.describeQueueAtStorage, async (context, call) => {
  const queue = await viewOfQueue(new QueueJobs(context, groupIn(call)))
  return visibleQueue(context.security.accessOf(call.caller), queue)
})

export const handleListJobs = storageEndpoint(routes.listJobsAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = new QueueJobs(context, groupIn(call))
  const { topicName } = queue
  const access = context.security.accessOf(caller)
  const isOfAll = query.partition === undefined && !query.from && (query.topic ?? topicName) === topicName
  if (!isOfAll || !access.sees(onTopic('DESCRIBE', topicName))) return { jobs: [], hasMore: false }
  const read = onTopic('READ', topicName)
  if (access.sees(read)) context.security.audit.used(caller, read)
  return jobsAsRecords(
    queue,
    query.state === 'acquired' ? 'running' : query.state,
    query.limit ?? LIMIT,
    access.sees(read),
  )
})

export const handleListLetters = storageEndpoint(routes.listLettersAtStorage, async (context, call) => {
  const queue = new QueueJobs(context, groupIn(call))
  if (queue.rules.letterTopic === null) return { letters: [], hasMore: false }
  requireSearch(context, call.caller, queue, ['dead'])
  return deadJobsAsLetters(queue, call.query, call.query.limit ?? LIMIT)
})

export const handleCountReasons = storageEndpoint(routes.countReasonsAtStorage, async (context, call) => {
  const { state = 'dead', before } = call.query
  const queue = new QueueJobs(context, groupIn(call))
  requireSearch(context, call.caller, queue, [state])
  return countReasons(queue, state, jobTestOf(call.query), before)
})

export const handleResumeQueue = storageEndpoint(routes.resumeCoordinatedQueue, async (context, call) => {
  await new QueueJobs(context, groupIn(call)).ask('hold', { holdMs: -1 })
  return new Answer(204)
})

export const handleDeleteQueue = storageEndpoint(routes.deleteCoordinatedQueue, async (context, call) => {
  await context.jobs.groups.delete(redriveGroupOf(groupIn(call)))
  await context.jobs.groups.delete(groupIn(call))
  return new Answer(204)
})

export const handleSurveyShareGroup = storageEndpoint(routes.surveyShareGroup, async (context, call) => {
  const name = groupIn(call)
  const { topics, members, hasConsumed } = await context.jobs.groups.survey(name)
  // A topic that was deleted and created again has no state before its first fetch.
  const read =
    topics.length === 0 &&
    awaitsMigration(context.node.image, name) &&
    context.node.image.topic(name) !== undefined
      ? [name]
      : topics
  const hasOwnJobs = read.length === 1 && (await hasOwnJobsIn(context.broker, read[0]!, name))
  return { topics: read, members, hasShareConsumers: members.length > 0 || hasConsumed, hasOwnJobs }
})
