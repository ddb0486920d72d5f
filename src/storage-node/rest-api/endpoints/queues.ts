import { DmqError } from '../../../shared/base/errors.ts'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { redriveGroupOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import type { QueueRow } from '../../../shared/protocol/rest/queue-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { visibleQueue } from '../../../shared/rest/rights/visible.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { storageEndpoint } from '../context.ts'
import { letterView } from '../queues/letter.ts'
import { Redrive } from '../queues/redrive.ts'

const LIMIT = 100
const QUEUES_AT_ONCE = 4

export const handleOpenQueue = storageEndpoint(routes.openQueue, async (context, { params, query, body }) => {
  const { isNew } = await context.records().queues.open(nameIn(params.groupId, query), body)
  return { isNew, version: context.broker.image.version }
})

export const handleListCoordinatedQueues = storageEndpoint(routes.listCoordinatedQueues, async context => {
  const { queues } = context.records()
  const rows: QueueRow[] = []
  await inParallel(await queues.coordinated(), QUEUES_AT_ONCE, async name => {
    try {
      const { settings: _, workers: __, partitions: ___, ...row } = await queues.describe(name)
      rows.push(row)
    } catch (error) {
      // It was deleted meanwhile.
      if (!(error instanceof DmqError && error.code === 'UNKNOWN_GROUP')) throw error
    }
  })
  return { queues: rows }
})

export const handleDescribeQueue = storageEndpoint(
  routes.describeQueueAtStorage,
  async (context, { params, query, caller }) => {
    const queue = await context.records().queues.describe(nameIn(params.groupId, query))
    return visibleQueue(context.security.accessOf(caller), queue)
  },
)

export const handleListJobs = storageEndpoint(
  routes.listJobsAtStorage,
  async (context, { params, query, caller }) => {
    const { queues } = context.records()
    const group = nameIn(params.groupId, query)
    const access = context.security.accessOf(caller)
    const topics = (await queues.topicsOf(group)).filter(
      topic => (query.topic ?? topic) === topic && access.sees(onTopic('DESCRIBE', topic)),
    )
    const reads = topics.map(topic => onTopic('READ', topic)).filter(need => access.sees(need))
    for (const need of reads) context.security.audit.used(caller, need)
    return queues.jobs({
      group,
      state: query.state === 'acquired' ? 'running' : query.state,
      partition: query.partition,
      from: query.from ?? 0,
      limit: query.limit ?? LIMIT,
      topics,
      readable: reads.map(({ resourceName }) => resourceName),
    })
  },
)

export const handleListLetters = storageEndpoint(
  routes.listLettersAtStorage,
  async (context, { params, query, caller }) => {
    const { queues } = context.records()
    const queue = nameIn(params.groupId, query)
    // It throws if there is no such queue.
    await queues.topicsOf(queue)
    const { letterTopic: topic } = shareRulesOf(context.broker.image.cluster, queue)
    if (topic === null) return { letters: [], hasMore: false }
    const need = onTopic('READ', topic)
    if (!context.security.accessOf(caller).may(need)) throw refusal(caller, need)
    context.security.audit.used(caller, need)

    const { jobs, hasMore } = await queues.jobs({
      group: redriveGroupOf(queue),
      topic,
      partition: query.partition,
      from: query.from ?? 0,
      limit: query.limit ?? LIMIT,
      topics: [topic],
      readable: [topic],
    })
    return { letters: jobs.flatMap(job => letterView(queue, job) ?? []), hasMore }
  },
)

export const handleRedriveQueue = storageEndpoint(routes.redriveCoordinatedQueue, (context, call) => {
  const records = context.records()
  const redrive = new Redrive(records, nameIn(call.params.groupId, call.query), call.body)
  return records.queues.redrives.run(() => redrive.step())
})

export const handlePurgeQueue = storageEndpoint(routes.purgeCoordinatedQueue, async (context, call) => {
  await context.records().queues.purge(nameIn(call.params.groupId, call.query), call.body)
  return new Answer(204)
})

export const handleDeleteQueue = storageEndpoint(routes.deleteCoordinatedQueue, async (context, call) => {
  await context.records().queues.delete(nameIn(call.params.groupId, call.query))
  return new Answer(204)
})
