import { DmqError } from 'dmq-wire/base/errors'
import type { Change, ChangeError } from 'dmq-wire/rest/job-change-schemas'
import type { ReadAnswer } from 'dmq-wire/rest/job-read-schemas'
import { onTopic } from 'dmq-wire/security/acl'
import { Ending } from '../../../shared/base/end-signal.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import type { Changed } from '../../../shared/protocol/peers/leader-messages.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { jobBytesMaxOf } from '../../jobs/store/job-size.ts'
import { served, statusesNotServed } from '../../jobs/views/faults.ts'
import { handOutMs } from '../../shares/job.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { flowFaultsOf, reachOf } from '../queues/flow-checks.ts'
import { bytesOfJobs } from '../queues/handed-out.ts'
import { bareStatus, requireLog } from '../queues/queue-log.ts'
import { schemaFaultsOf } from '../queues/sends.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'

/** What an operator would want to find in the audit log. Senders and workers are there by their use of the queue. */
const AUDITED: Readonly<Partial<Record<keyof Change, string>>> = {
  remove: 'remove jobs',
  removeAll: 'remove jobs',
  freeIds: 'free the ids of jobs',
  cancel: 'cancel flows',
  detach: 'take jobs from their parents',
  move: 'move jobs',
  moveAll: 'move jobs',
}

type More = { faults?: Record<string, ChangeError>; reach?: string[] }

export const handleChangeTrackedJobs = storageEndpoint(routes.changeTrackedJobs, async (context, call) => {
  const { params, body, caller } = call
  const queue = params.groupId
  const schedule = requireLog(context, queue)
  if (body.changes.length === 0) return { results: [], jobBytesMax: jobBytesMaxOf(context.node, queue) }
  const client = context.client.as(caller)
  const isOwn = (brokerId: number): boolean => brokerId === context.node.brokerId
  const takes = body.changes.filter(({ take }) => take !== undefined).length
  if (takes > 1)
    throw new DmqError('INVALID_REQUEST', `the request has ${takes} changes with take; expected one at most`)
  const held =
    awaitQuota(client, produce, call, isOwn) ?? (takes > 0 ? awaitQuota(client, fetch, call, isOwn) : null)
  if (held !== null) await held
  client.countProduced((call.rawBody?.length ?? 0) + (call.valueBytes ?? 0))

  const { audit } = context.security
  if (audit.isOn)
    for (const action of new Set(
      body.changes.flatMap(change => AUDITED[Object.keys(change)[0] as keyof Change] ?? []),
    ))
      audit.changed(caller, { action, resourceType: 'GROUP', resourceName: queue })
  const ofSchemas = schemaFaultsOf(context, queue, body.changes)
  const ofFlows = flowFaultsOf(context, queue, body.changes)
  const more: More = {}
  if ((ofSchemas ?? ofFlows) !== null)
    more.faults = Object.assign({}, ...(await Promise.all([ofFlows, ofSchemas])))
  const reach =
    body.changes.some(({ remove, cancel }) => remove?.withDescendants || cancel) && reachOf(context, caller)
  if (Array.isArray(reach)) more.reach = reach
  const changed = await (takes > 0
    ? changeAndTake(context, call, schedule, more)
    : context.jobs.leaders.change(schedule, { body, ...more }))
  if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
  nameLeader(context, call, schedule)
  // A worker that may write only to the topic must go on sending its jobs there.
  const mayAdd = context.security.accessOf(caller).sees(onTopic('WRITE', schedule.name))
  return {
    results: changed.results,
    isDirect: mayAdd,
  }
})

/** Jobs that do not go out to the worker are given back. */
async function changeAndTake(
  context: StorageContext,
  call: CallOf<typeof routes.changeTrackedJobs>,
  schedule: Topic,
  more: More,
): Promise<Changed | Unknown> {
  const {
    leaders,
    receiver: { unsent },
  } = context.jobs
  const {
    params: { groupId: group },
    body,
    caller,
    stream,
  } = call
  const queues = [{ group }]
  const at = body.changes.findIndex(({ take }) => take !== undefined)
  const asked = body.changes[at]!.take!
  const name = leaders.newCall()
  const worker = asked.worker.toWellFormed()
  const take = {
    ...asked,
    worker,
    request: asked.request.toWellFormed() || name,
    max: unsent.jobsFor(queues, stream, asked.max),
  }
  const left = call.ended ?? call.left?.()
  const askedAt = context.clock.monotonic()
  if (stream !== undefined) unsent.making(queues, stream, 1)
  const changed = await leaders
    .change(schedule, {
      body: { ...body, changes: body.changes.with(at, { take }) },
      ...more,
      call: name,
      omitsHeaders: /\bno-headers\b/.test(`${call.headers.prefer}`),
    })
    .finally(() => stream !== undefined && unsent.making(queues, stream, -1))
  const taken = changed === UNKNOWN ? undefined : changed.results[at]?.taken
  const [first] = taken?.jobs ?? []
  const isStale =
    first !== undefined && (left?.aborted || context.clock.monotonic() - askedAt >= handOutMs(first.lockMs))
  if (changed === UNKNOWN || isStale) void leaders.giveBack(schedule, worker, name)
  if (changed === UNKNOWN || taken === undefined) return changed
  if (isStale) return { ...changed, results: changed.results.with(at, { taken: { ...taken, jobs: [] } }) }
  const bytes = bytesOfJobs(taken.jobs)
  context.client.as(caller).countFetched(bytes)
  if (left !== undefined) unsent.add(group, stream, bytes, left)
  return changed
}

export const handleReadTrackedJobs = storageEndpoint(
  routes.readTrackedJobsAtStorage,
  async (context, call) => {
    const schedule = requireLog(context, call.params.groupId)
    const answer = await served(schedule, context.jobs.leaders.ask('read', schedule, { body: call.body }))
    nameLeader(context, call, schedule)
    const read = onTopic('READ', schedule.name)
    if (!context.security.accessOf(call.caller).sees(read)) return withoutContent(answer)
    context.security.audit.used(call.caller, read)
    return answer
  },
)

function withoutContent({ log: _, notes: __, steps: ___, jobs, ...counts }: ReadAnswer): ReadAnswer {
  return { ...counts, jobs: jobs.map(job => job && bareStatus(job)) }
}

export const handleReadJobEvents = storageEndpoint(routes.readJobEvents, async (context, call) => {
  const { params, body, caller } = call
  const schedule = requireLog(context, params.groupId)
  const need = onTopic('READ', schedule.name)
  const answer = await context.jobs.leaders.events(schedule, {
    after: body.after ?? null,
    waitMs: body.waitMs ?? 0,
    left: call.ended ?? call.left?.() ?? new Ending(),
    check() {
      if (!context.security.accessOf(caller).sees(need)) throw refusal(caller, need)
    },
  })
  if (answer === UNKNOWN) throw statusesNotServed(schedule)
  return answer
})

export const handleTellPresence = storageEndpoint(routes.tellPresence, async (context, { params, body }) => {
  const schedule = requireLog(context, params.groupId)
  return served(schedule, context.jobs.leaders.ask('presence', schedule, { body }))
})
