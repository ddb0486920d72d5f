import { Ending } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { supports, TOPICS_ARE_QUEUES } from '../../../shared/metadata/features.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type {
  AcknowledgeAnswer,
  AcknowledgeBody,
  ReceivedJob,
  ReceiveInOrderBody,
} from '../../../shared/protocol/rest/job-schemas.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { type Need, onGroup, onTopic } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Acknowledgement, AcknowledgeResult } from '../../delivery/workers/leaders.ts'
import { receiptIn, receiptText } from '../../delivery/workers/receipt.ts'
import { unknownQueue } from '../../delivery/workers/receiver.ts'
import { REASON_LENGTH_MAX } from '../../queues/share-partition.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { requireLevel } from '../queues/level.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'
import { requireServing } from './serving.ts'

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
  const records = (await receive(context, call, [{ group, topic }], beside))[0]!
  nameLeader(context, call, topic)
  const { lost, undecided } = outcome
  return undecided === undefined ? { records, lost } : { records, lost, undecided }
})

export const handleReceiveInOrder = storageEndpoint(routes.receiveInOrder, async (context, call) => {
  const queues = call.body.queues.map(({ name, topic }) => ({
    group: name,
    topic: topicOf(context, name, topic),
  }))
  const twice = queues.find(({ group }, i) => queues.findIndex(other => other.group === group) < i)
  if (twice !== undefined)
    throw new DmqError('INVALID_REQUEST', `the queue ${twice.group} is named twice; name each once`)
  return { queues: (await receive(context, call, queues)).map(records => ({ records })) }
})

async function receive(
  context: StorageContext,
  call: Call<unknown, unknown, Omit<ReceiveInOrderBody, 'queues'>>,
  queues: readonly { readonly group: string; readonly topic: Topic }[],
  beside?: () => Promise<void>,
): Promise<ReceivedJob[][]> {
  const { body, caller } = call
  const client = context.client.as(caller)
  const held = awaitQuota(client, fetch, call, brokerId => brokerId === context.node.brokerId)
  if (held !== null) await held
  const { receiver } = context.jobs
  const left = call.ended ?? call.left?.()
  const needs: Need[] = []
  for (const { group, topic } of queues) needs.push(onGroup('READ', group), onTopic('READ', topic.name))
  const all = await receiver.receiveInOrder(
    queues.map(({ group, topic }) => ({ group, topicId: topic.id })),
    {
      worker: (body.worker ?? caller.address).toWellFormed(),
      max: body.max ?? 1,
      waitMs: body.waitMs ?? 0,
      lockMs: body.lockMs ?? 0,
      request: body.requestId?.toWellFormed() ?? '',
      isRepeat: body.isRepeat === true,
      left: left ?? new Ending(),
      stream: call.stream,
      checkRights: () => requireRights(context, caller, needs),
      beside,
    },
  )
  return queues.map(({ group, topic }, i) => {
    const jobs = all[i] ?? []
    const bytes = jobs.reduce((sum, job) => sum + bytesOf(job), 0)
    client.countFetched(bytes)
    if (left !== undefined) receiver.unsent.add(group, call.stream, bytes, left)
    return jobs.map(job => receivedJob(group, topic.id, job))
  })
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

function requireRights({ security }: StorageContext, caller: Caller, needs: readonly Need[]): void {
  const access = security.accessOf(caller)
  const lacking = needs.find(need => !access.sees(need) && !access.may(need))
  if (lacking !== undefined) throw refusal(caller, lacking)
}

/** Returns the acknowledgements of a request by their receipts. Throws if one of them is wrong, so that none is applied. */
function acknowledgementsIn(
  context: StorageContext,
  caller: Caller,
  group: string,
  { accept = [], renew = [], release = [], reject = [] }: AcknowledgeBody,
): Map<string, Acknowledgement> {
  const { image } = context.node
  if (renew.length > 0 && !shareRulesOf(image.cluster, group).mayRenew)
    throw new DmqError(
      'INVALID_REQUEST',
      `the locks of ${group} cannot be renewed: its config share.renew.acknowledge.enable is false`,
    )

  const all = new Map<string, Acknowledgement>()
  const add = (receipt: string, type: Acknowledgement['type'], delayMs?: number, reason?: string): void => {
    if ((all.get(receipt)?.type ?? type) !== type)
      throw new DmqError(
        'INVALID_REQUEST',
        `the receipt ${receipt} has two outcomes in this request; give it one`,
      )
    const { topicId, partition, offset, stateEpoch, lock } = receiptIn(group, receipt)
    all.set(receipt, {
      topicId,
      partition,
      offset,
      stateEpoch,
      lock,
      type,
      delayMs,
      reason: reason?.slice(0, REASON_LENGTH_MAX),
    })
  }
  for (const receipt of accept) add(receipt, 'accept')
  for (const receipt of renew) add(receipt, 'renew')
  for (const { receipt, counts, delayMs, reason, holdsQueue } of release) {
    add(receipt, counts === false ? 'giveBack' : 'release', delayMs, reason)
    if (holdsQueue !== true) continue
    requireLevel(context, messages.holdJobs, 'holdsQueue needs')
    if (delayMs === undefined)
      throw new DmqError('INVALID_REQUEST', 'holdsQueue needs delayMs: for how long the queue is held')
    all.set(receipt, { ...all.get(receipt)!, holdsQueue })
  }
  for (const { receipt, reason } of reject) add(receipt, 'reject', undefined, reason)

  const needs: Need[] = []
  for (const { topicId } of all.values()) {
    const name = image.topicById(topicId)?.name
    if (name !== undefined && !needs.some(need => need.resourceName === name))
      needs.push(onTopic('READ', name))
  }
  requireRights(context, caller, needs)
  return all
}

/** A worker that has not asked for a partial result takes every receipt for confirmed that is not listed as lost. */
async function acknowledge(
  context: StorageContext,
  group: string,
  all: ReadonlyMap<string, Acknowledgement>,
  { headers }: Pick<Call, 'headers'>,
): Promise<AcknowledgeAnswer> {
  const { leaders, receiver } = context.jobs
  const isPartial = /\bpartial\b/.test(`${headers.prefer}`)
  const acknowledgements = [...all.values()]
  const unheld = acknowledgements.some(({ holdsQueue }) => holdsQueue)
    ? await hold(context, group, acknowledgements, isPartial)
    : null
  const sent = unheld === null ? acknowledgements : acknowledgements.filter(one => !unheld.has(one))
  const ofSent = await leaders.acknowledge(group, sent, isPartial)
  const results = unheld === null ? ofSent : acknowledgements.map(one => ofSent[sent.indexOf(one)] ?? UNKNOWN)
  if (acknowledgements.length > 0) receiver.acknowledged(group, acknowledgements[0]!.topicId)
  const receiptsWith = (result: AcknowledgeResult): string[] =>
    results.includes(result) ? [...all.keys()].filter((_, i) => results[i] === result) : []
  const lost = receiptsWith('lockLost')
  if (!results.includes(UNKNOWN)) return { lost }
  if (isPartial) return { lost, undecided: receiptsWith(UNKNOWN) }
  throw notConfirmed(group)
}

/**
 * Holds the queue for the releases that ask for it. Resolves with those whose own partitions are not held now. The others follow
 * only after these, or the repeats of a worker would prolong their holds for as long as one leader is missing.
 */
async function hold(
  context: StorageContext,
  group: string,
  all: readonly Acknowledgement[],
  isPartial: boolean,
): Promise<Set<Acknowledgement>> {
  const { leaders } = context.jobs
  const unheld = new Set<Acknowledgement>()
  for (const [topicId, holding] of Map.groupBy(
    all.filter(one => one.holdsQueue),
    one => one.topicId,
  )) {
    const request = { group, topicId, holdMs: Math.max(...holding.map(({ delayMs }) => delayMs!)) }
    const own = [...new Set(holding.map(({ partition }) => partition))]
    const results = await leaders.hold(request, own, isPartial)
    for (const one of holding) if (results[own.indexOf(one.partition)] === UNKNOWN) unheld.add(one)
    const others = [...(context.node.image.topicById(topicId)?.rows.keys() ?? [])].filter(
      one => !own.includes(one),
    )
    if (results.includes('done')) await leaders.hold(request, others, true)
  }
  return unheld
}

function notConfirmed(group: string): DmqError {
  return new DmqError(
    'COMMIT_TIMEOUT',
    `not all acknowledgements are confirmed: a leader or the coordinator of ${group} is missing. Send them again`,
  )
}

function receivedJob(group: string, topicId: string, job: DeliveredJob): ReceivedJob {
  const { partition, offset, stateEpoch, lock, deliveryCount, lockMs, timestamp } = job
  return {
    receipt: receiptText(group, { topicId, partition, offset, stateEpoch, lock }),
    partition,
    offset,
    deliveryCount,
    lockMs,
    timestamp,
    key: contentOf(job.key),
    value: contentOf(job.value),
    headers: job.headers.map(({ name, value }) => ({ name: name.toString(), value: contentOf(value) })),
  }
}
