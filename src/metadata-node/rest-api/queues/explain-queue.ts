import { DmqError } from '../../../shared/base/errors.ts'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { QUEUES_CAN_BE_DIRECT, supports } from '../../../shared/metadata/features.ts'
import type { KEY_ORDERS, KeyView } from '../../../shared/protocol/rest/key-schemas.ts'
import type { JobView } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { QueuePartition, QueueView } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { TRACKED_LIMITS, WAITING_CHILDREN } from '../../../shared/protocol/rest/tracked-limits.ts'
import { onGroup } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import type { KnownFlow } from '../../insight/explain/explain-flow.ts'
import { awaitedIn, unsentFlows, waitingParent } from '../../insight/explain/explain-flow.ts'
import { KEYS_TOLD, type KnownKeys, keyFindings } from '../../insight/explain/explain-keys.ts'
import { explainPartition } from '../../insight/explain/explain-partition.ts'
import { BLOCKED_MIN, explainQueue, LATE_MS, withOtherReaders } from '../../insight/explain/explain-queue.ts'
import type { Finding } from '../../insight/explain/finding.ts'
import type { Context, LookoutContext } from '../context.ts'
import { knownPartition } from '../topics/known-partition.ts'
import { askAbout, queueOf } from './views.ts'

/** The oldest job is looked for in so many partitions, those with the most unfinished jobs first. */
const PARTITIONS_ASKED = 32
const LINES_TOLD = 3
const AT_ONCE = 4

/** Gathers what the explanation of a queue needs, as far as the caller may see it. */
export async function findingsOfQueue(
  context: LookoutContext,
  groupId: string,
  caller: Caller,
): Promise<Finding[]> {
  const queue = await queueOf(context, groupId, caller)
  let unread: string | undefined

  async function firstJobsIn(partitions: readonly QueuePartition[], fromOf: (one: QueuePartition) => number) {
    const found: JobView[] = []
    await inParallel(partitions, AT_ONCE, async one => {
      const query = { topic: one.topic, partition: one.partition, from: fromOf(one), limit: 1 }
      const request = requestOf(routes.listJobsAtStorage, { params: { groupId }, query })
      try {
        found.push(...(await askAbout(context, groupId, request, caller)).jobs)
      } catch (error) {
        if (!(error instanceof DmqError && error.code === 'RECORDS_UNREADABLE')) throw error
        unread = error.message
      }
    })
    const hasStatuses = queue.tracked !== undefined && queue.schedule?.count != null
    return hasStatuses ? withAttempts(context, groupId, found, caller) : found
  }
  const behind = queue.partitions
    .filter(({ lag, end }) => lag > 0 && end !== null)
    .sort((a, b) => b.unfinished - a.unfinished || b.oldestAvailableMs - a.oldestAvailableMs)
  const blocked = behind
    .filter(({ longestLine }) => (longestLine?.jobs ?? 0) >= BLOCKED_MIN)
    .sort((a, b) => b.longestLine!.jobs - a.longestLine!.jobs)
  const firstJobs = await firstJobsIn(behind.slice(0, PARTITIONS_ASKED), () => 0)
  const lineHeads = await firstJobsIn(blocked.slice(0, LINES_TOLD), ({ longestLine }) => longestLine!.offset)
  const schedule = queue.schedule?.refused
    ? requestOf(routes.showSchedule, { params: { topic: queue.schedule.topic } })
    : null
  const refused = schedule === null ? [] : (await askAbout(context, groupId, schedule, caller)).refused

  const { image, history } = context.metadata
  const ofFlows = [
    ...unsentFlows(queue),
    ...waitingParent(queue, LATE_MS, await oldestFlowOf(context, queue, caller)),
  ]
  const ofKeys = keyFindings(queue, await knownKeysOf(context, queue, caller))
  const findings = explainQueue(
    { queue, image, firstJobs, lineHeads, refused, unread, ofFlows, ofKeys, now: context.clock.epoch() },
    (topic, id) =>
      image.topic(topic)?.rows[id] === undefined
        ? []
        : explainPartition(image, history, knownPartition(context, { topic, id })),
  )
  const { direct, track } = queue.settings ?? {}
  const mayBeDirect =
    track && findings[0]!.code === 'HEALTHY' && supports(image.cluster, QUEUES_CAN_BE_DIRECT)
  if (!direct && !mayBeDirect) return findings
  const { groups, queues, silent } = await context.lookout.survey.fresh()
  const readers = [
    ...groups.filter(({ topics }) => topics.includes(groupId)).map(({ name }) => name),
    ...queues.filter(({ topics }) => topics.includes(groupId)).map(({ name }) => name),
  ].filter(name => name !== groupId)
  const access = context.security.accessOf(caller)
  if (direct)
    return withOtherReaders(
      findings,
      queue,
      [...new Set(readers)].filter(name => access.sees(onGroup('DESCRIBE', name))),
    )
  return silent.length > 0 ? findings : withOtherReaders(findings, queue, readers)
}

function unlessRefused<T>(asking: Promise<T>): Promise<T | null> {
  return asking.catch(error => (error instanceof DmqError ? null : Promise.reject(error)))
}

async function knownKeysOf(context: Context, queue: QueueView, caller: Caller): Promise<KnownKeys> {
  const first = async (by: (typeof KEY_ORDERS)[number]): Promise<KeyView[]> => {
    if (queue.ofStatuses?.keys === undefined || queue.lag === 0) return []
    const query = { by, limit: KEYS_TOLD }
    const request = requestOf(routes.listKeysAtStorage, { params: { groupId: queue.name }, query })
    return (await unlessRefused(askAbout(context, queue.name, request, caller)))?.keys ?? []
  }
  return {
    largest: await first('largest'),
    oldest: await first('oldest'),
    withSettings: await first('settings'),
  }
}

/** Undefined: no parent has waited for long, or the caller may not see it. */
async function oldestFlowOf(
  context: Context,
  queue: QueueView,
  caller: Caller,
): Promise<KnownFlow | undefined> {
  if ((queue.ofStatuses?.flows?.oldestParentMs ?? 0) <= LATE_MS) return undefined
  const params = { groupId: queue.name }
  const first = requestOf(routes.readTrackedJobsAtStorage, {
    params,
    body: { page: { state: WAITING_CHILDREN, limit: 1 } },
  })
  const id = (await unlessRefused(askAbout(context, queue.name, first, caller)))?.jobs[0]?.id
  if (id === undefined) return undefined
  const tree = requestOf(routes.showFlowAtStorage, { params, query: { id } })
  const { jobs = [] } = (await unlessRefused(askAbout(context, queue.name, tree, caller))) ?? {}
  const child = awaitedIn(jobs)
  return {
    jobs,
    queue: child === undefined ? null : await unlessRefused(queueOf(context, child.queue, caller)),
  }
}

/** Each attempt at a tracked job has a record of its own, which knows of no other. A caller who may not read statuses is told of that record. */
async function withAttempts(
  context: Context,
  groupId: string,
  jobs: JobView[],
  caller: Caller,
): Promise<JobView[]> {
  const ids = jobs.flatMap(({ id }) => (id && id.length <= TRACKED_LIMITS.idLength ? id : []))
  if (ids.length === 0) return jobs
  const request = requestOf(routes.readTrackedJobsAtStorage, { params: { groupId }, body: { ids } })
  const read = await askAbout(context, groupId, request, caller).catch(error =>
    error instanceof DmqError ? null : Promise.reject(error),
  )
  return jobs.map(job => {
    const status = read?.jobs.find(
      one => one?.position?.partition === job.partition && one.position.offset === job.offset,
    )
    if (status == null) return job
    const deliveryCount = status.attempts + Number(job.state === 'running')
    return { ...job, deliveryCount, failure: status.failures.at(-1)?.reason || job.failure }
  })
}
