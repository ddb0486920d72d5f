import { Ending } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { supports, TOPICS_ARE_QUEUES } from '../../../shared/metadata/features.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type {
  AcknowledgeAnswer,
  ReceiveBody,
  ReceivedJob,
  ReceiveInOrderBody,
} from '../../../shared/protocol/rest/job-schemas.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { type Need, onGroup, onTopic } from '../../../shared/security/acl.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { receiptText } from '../../delivery/workers/receipt.ts'
import { unknownQueue } from '../../delivery/workers/receiver.ts'
import { statusesNotServed } from '../../jobs/faults.ts'
import { beginTracked, hasRun } from '../../jobs/tracked-attempts.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { acknowledge, acknowledgementsIn, notConfirmed, requireRights } from '../queues/acknowledge.ts'
import { requireStatuses } from '../queues/tracked-queue.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'
import { requireServing } from './serving.ts'

/** So long a receive goes on beyond its wait, while it finds only records that count no more. */
const PASS_OVER_MS = 2_000

export const handleReceiveJobs = storageEndpoint(routes.receiveJobs, async (context, call) => {
  const { body, caller } = call
  const group = nameIn(call.params.groupId, call.query)
  const topic = topicOf(context, group, body.topic)
  const acknowledgements = acknowledgementsIn(context, caller, group, body)
  let outcome: AcknowledgeAnswer = { lost: [] }
  const acknowledgeAll = (): Promise<void> =>
    acknowledge(context, group, acknowledgements, call).then(answer => {
      outcome = answer
    })

  // A job that was acquired beside a hold would slip past it.
  const holds = body.release?.some(({ holdsQueue }) => holdsQueue) === true
  if (holds) await acknowledgeAll()
  const beside = acknowledgements.size === 0 || holds ? undefined : acknowledgeAll
  const { received, heldMs } = await receive(context, call, [{ group, topic }], beside)
  const records = received[0]!
  nameLeader(context, call, topic)
  const { lost, undecided } = outcome
  const answer = undecided === undefined ? { records, lost } : { records, lost, undecided }
  return heldMs === 0 ? answer : { ...answer, heldMs }
})

export const handleReceiveInOrder = storageEndpoint(routes.receiveInOrder, async (context, call) => {
  const queues = call.body.queues.map(({ name, topic }) => ({
    group: name,
    topic: topicOf(context, name, topic),
  }))
  const twice = queues.find(({ group }, i) => queues.findIndex(other => other.group === group) < i)
  if (twice !== undefined)
    throw new DmqError('INVALID_REQUEST', `the queue ${twice.group} is named twice; name each once`)
  return { queues: (await receive(context, call, queues)).received.map(records => ({ records })) }
})

async function receive(
  context: StorageContext,
  call: Call<unknown, unknown, Omit<ReceiveInOrderBody, 'queues'> & Pick<ReceiveBody, 'window'>>,
  queues: readonly { readonly group: string; readonly topic: Topic }[],
  beside?: () => Promise<void>,
): Promise<{ readonly received: ReceivedJob[][]; readonly heldMs: number }> {
  const { body, caller } = call
  const client = context.client.as(caller)
  const held = awaitQuota(client, fetch, call, brokerId => brokerId === context.node.brokerId)
  if (held !== null) await held
  const { receiver } = context.jobs
  const left = call.ended ?? call.left?.()
  const needs: Need[] = []
  for (const { group, topic } of queues) needs.push(onGroup('READ', group), onTopic('READ', topic.name))
  const { clock, node } = context
  const worker = (body.worker ?? caller.address).toWellFormed()
  const began = clock.monotonic()
  // A worker that asks for tracking, and does not wait, expects to get a job that has just been added.
  let unflushed = body.track === true ? queues.map(({ group }) => requireStatuses(context, group)) : []
  for (let waitMs = body.waitMs ?? 0, alongside = beside; ; alongside = undefined) {
    const all = await receiver.receiveInOrder(
      queues.map(({ group, topic }) => ({ group, topicId: topic.id })),
      {
        worker,
        max: body.max ?? 1,
        waitMs,
        lockMs: body.lockMs ?? 0,
        request: body.requestId?.toWellFormed() ?? '',
        isRepeat: body.isRepeat === true,
        left: left ?? new Ending(),
        stream: call.stream,
        checkRights: () => requireRights(context, caller, needs),
        beside: alongside,
      },
    )
    const received: ReceivedJob[][] = []
    let undecided: string | null = null
    let heldMs = 0
    for (const [i, { group, topic }] of queues.entries()) {
      const jobs = all[i] ?? []
      const bytes = jobs.reduce((sum, job) => sum + bytesOf(job), 0)
      client.countFetched(bytes)
      if (left !== undefined) receiver.unsent.add(group, call.stream, bytes, left)
      const rules = shareRulesOf(node.image.cluster, group)
      const tracks = body.track === true || rules.tracksAll
      received[i] = jobs.map(job => receivedJob(group, topic.id, job, rules.deliveriesMax))
      if (jobs.length === 0 || !(tracks || received[i].some(hasRun))) continue
      const locked = jobs.map((job, at) => ({ job, received: received[i]![at]! }))
      const begun = await beginTracked(
        context,
        { group, topic, worker, tracks, window: body.window, max: body.max ?? 1 },
        locked,
      )
      received[i] = begun.jobs
      heldMs ||= begun.heldMs
      if (begun.isUndecided) undecided = group
    }
    if (heldMs > 0 || received.some(jobs => jobs.length > 0)) return { received, heldMs }
    if (all.every(jobs => jobs.length === 0)) {
      if (unflushed.length === 0 || (body.waitMs ?? 0) > 0) return { received, heldMs }
      const areWaiting = await Promise.all(unflushed.map(schedule => context.jobs.tracked.flush(schedule)))
      unflushed = []
      if (areWaiting.includes(true)) continue
      return { received, heldMs }
    }
    if (undecided !== null)
      throw statusesNotServed({ name: scheduleNameOf(undecided) }, 'COORDINATOR_NOT_AVAILABLE')
    // All were records of jobs that are removed or finished. Others may lie behind them.
    waitMs = (body.waitMs ?? 0) - (clock.monotonic() - began)
    if (waitMs < -PASS_OVER_MS || left?.aborted) return { received, heldMs }
    waitMs = Math.max(0, Math.floor(waitMs))
  }
}

export const handleAcknowledgeJobs = storageEndpoint(routes.acknowledgeJobs, async (context, call) => {
  const { body, caller } = call
  const group = nameIn(call.params.groupId, call.query)
  const acknowledgements = acknowledgementsIn(context, caller, group, body)
  const { leave } = body
  if (leave !== undefined) requireRights(context, caller, [onTopic('READ', leave.topic ?? group)])
  const topic = leave && topicOf(context, group, leave.topic)

  const outcome = await acknowledge(context, group, acknowledgements, call)
  if (topic !== undefined) {
    const request = { group, topicId: topic.id, worker: leave!.worker.toWellFormed(), call: null }
    if ((await context.jobs.leaders.giveBack(request, [...topic.rows.keys()])) === UNKNOWN)
      throw notConfirmed(group)
  }
  const [first] = acknowledgements.values()
  nameLeader(context, call, first && context.node.image.topicById(first.topicId))
  return outcome
})

function bytesOf({ key, value, headers }: DeliveredJob): number {
  const ofHeaders = headers.reduce((sum, one) => sum + one.name.length + (one.value?.length ?? 0), 0)
  return (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders
}

function topicOf(context: StorageContext, group: string, given: string | undefined): Topic {
  requireServing(context)
  const { node } = context
  if (!supports(node.image.cluster, TOPICS_ARE_QUEUES))
    throw new DmqError(
      'INVALID_REQUEST',
      `queues need metadata.version ${TOPICS_ARE_QUEUES}. Run: dmq features upgrade`,
    )
  const topic = node.image.topic(given ?? group)
  if (topic !== undefined) return topic
  if (given !== undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${given} does not exist`)
  const unknown = unknownQueue(group)
  throw new DmqError(unknown.code, `${unknown.message}. If it was created with --topic, give that topic too`)
}

function receivedJob(group: string, topicId: string, job: DeliveredJob, attemptsMax: number): ReceivedJob {
  const { partition, offset, stateEpoch, lock, deliveryCount, lockMs, timestamp } = job
  return {
    receipt: receiptText(group, { topicId, partition, offset, stateEpoch, lock }),
    partition,
    offset,
    deliveryCount,
    attemptsMax,
    lockMs,
    timestamp,
    key: contentOf(job.key),
    value: contentOf(job.value),
    headers: job.headers.map(({ name, value }) => ({ name: name.toString(), value: contentOf(value) })),
  }
}
