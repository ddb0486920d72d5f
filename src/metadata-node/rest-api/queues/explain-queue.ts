import { DmqError, nullIfRefused } from 'dmq-wire/base/errors'
import type { KEY_ORDERS, KeyList } from 'dmq-wire/rest/key-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import { WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import { onGroup } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { KnownFlow } from '../../insight/explain/explain-flow.ts'
import { awaitedIn, unsentFlows, waitingParent } from '../../insight/explain/explain-flow.ts'
import { KEYS_TOLD, type KnownKeys, keyFindings } from '../../insight/explain/explain-keys.ts'
import { explainPartition } from '../../insight/explain/explain-partition.ts'
import { explainQueue, LATE_MS, withOtherReaders } from '../../insight/explain/explain-queue.ts'
import type { Finding } from '../../insight/explain/finding.ts'
import type { Context, MonitorContext } from '../context.ts'
import { knownPartition } from '../topics/known-partition.ts'
import { askAbout, queueOf } from './views.ts'

/** Gathers what the explanation of a queue needs, as far as the caller may see it. */
export async function findingsOfQueue(
  context: MonitorContext,
  groupId: string,
  caller: Caller,
): Promise<Finding[]> {
  const queue = await queueOf(context, groupId, caller)
  const asking = requestOf(routes.showOldestJobsAtStorage, { params: { groupId } })
  const asked = queue.lag === 0 ? null : await askAbout(context, groupId, asking, caller).catch(refusalIn)
  const [jobs, whyUnknown] = asked instanceof DmqError ? [null, asked.message] : [asked, undefined]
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
  const findings = explainQueue({ queue, image, jobs, whyUnknown, refused, ofFlows, ofKeys }, (topic, id) =>
    image.topic(topic)?.rows[id] === undefined
      ? []
      : explainPartition(image, history, knownPartition(context, { topic, id })),
  )
  if (queue.settings === null) return findings
  const { groups, queues } = await context.monitor.survey.fresh()
  const readers = [
    ...groups.filter(({ topics }) => topics.includes(groupId)).map(({ name }) => name),
    ...queues.filter(({ topics }) => topics.includes(groupId)).map(({ name }) => name),
  ].filter(name => name !== groupId)
  const access = context.security.accessOf(caller)
  return withOtherReaders(
    findings,
    queue,
    [...new Set(readers)].filter(name => access.sees(onGroup('DESCRIBE', name))),
  )
}

function refusalIn(error: unknown): DmqError {
  if (error instanceof DmqError) return error
  throw error
}

async function knownKeysOf(context: Context, queue: QueueView, caller: Caller): Promise<KnownKeys> {
  const none = { keys: [], total: 0 }
  const first = async (by: (typeof KEY_ORDERS)[number]): Promise<KeyList> => {
    if (
      queue.ofStatuses?.keys === undefined ||
      (by !== 'dead' && queue.lag + (queue.schedule?.count ?? 0) === 0)
    )
      return none
    const query = { by, limit: KEYS_TOLD }
    const request = requestOf(routes.listKeysAtStorage, { params: { groupId: queue.name }, query })
    return (await askAbout(context, queue.name, request, caller).catch(nullIfRefused)) ?? none
  }
  return {
    largest: await first('largest'),
    oldest: await first('oldest'),
    failures: queue.waiting === 0 ? none : await first('failures'),
    full: await first('full'),
    settings: await first('settings'),
    dead: queue.ofStatuses?.keys?.heldByDead ? await first('dead') : none,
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
  const id = (await askAbout(context, queue.name, first, caller).catch(nullIfRefused))?.jobs[0]?.id
  if (id === undefined) return undefined
  const tree = requestOf(routes.showFlowAtStorage, { params, query: { id } })
  const { jobs = [] } = (await askAbout(context, queue.name, tree, caller).catch(nullIfRefused)) ?? {}
  const child = awaitedIn(jobs)
  return {
    jobs,
    queue: child === undefined ? null : await queueOf(context, child.queue, caller).catch(nullIfRefused),
  }
}
