import { DmqError, ERRORS } from '../../../shared/base/errors.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { requireSupport, SERVED_FROM } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { GROUPS_TOPIC, partitionOfId } from '../../../shared/metadata/internal-topics.ts'
import {
  DIRECT,
  FROM,
  OF_BULLMQ,
  retryMsOf,
  shareRulesOf,
  WHERE,
} from '../../../shared/metadata/share-config.ts'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import { QUEUE_TOPIC } from '../../../shared/metadata/topic-config.ts'
import { needsOfTopicConfig } from '../../../shared/protocol/rest/needs.ts'
import type {
  CreatedQueue,
  CreateQueueBody,
  OpenQueueBody,
} from '../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onJobs, onTopicOrCluster, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import type { Access } from '../../../shared/security/access.ts'
import { type Need, onGroup, onTopic } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import type { ServedQueue } from '../../controller/controller.ts'
import type { Intent, Write } from '../../controller/proposer.ts'
import { askAll, askStorage } from '../../node/storage-requests.ts'
import { groupOf } from '../clients/consumer-groups.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { checkScheduleTarget } from '../topics/becomes-schedule.ts'
import { unkeyedWriteOf } from '../write.ts'
import { planQueue, type QueuePlan } from './queue-plan.ts'
import { needsOfSelection } from './subscription-plan.ts'
import { QUEUE_MS_MAX, queueOf, topicsOf } from './views.ts'

type Creation = { readonly plan: QueuePlan; readonly isNew: boolean }

/**
 * The creations of one queue take turns. Replicas of an application ask for the same one at the same moment, so one that finds
 * nothing left to do after the turn before it is answered at once.
 */
export const handleCreateQueue = metadataEndpoint(routes.createQueue, async (context, call) => {
  const { metadata } = context
  const { queueCreations } = context.controller.duties
  const { name } = call.body
  requireSupport(metadata.image.cluster, SERVED_FROM, 'queues need')
  const access = context.security.accessOf(call.caller)
  const planWith = (topics: readonly string[]): QueuePlan => {
    const plan = planQueue(metadata.image, call.body, topics, context.clock.epoch())
    requireAll(access, needsOf(access, plan))
    for (const { topicName, config } of plan.changedTopics)
      checkScheduleTarget(access, metadata.image, topicName, config)
    return plan
  }

  for (let before = queueCreations.get(name); before !== undefined; before = queueCreations.get(name)) {
    const served = await before
    if (served === null) continue
    const plan = planWith(served.topics)
    if (plan.topic === served.topic && isDone(plan))
      return answerOf(metadata.image, name, { plan, isNew: false })
  }
  const creating = create(context, call, planWith, unkeyedWriteOf(context, call)).finally(() =>
    queueCreations.delete(name),
  )
  queueCreations.set(name, servedBy(creating))
  return answerOf(metadata.image, name, await creating)
})

/**
 * A queue is several changes, and each of them is made only if it is missing. All are checked before the first, and the group
 * comes last: no worker gets a job before its configs and the topic for its letters are there.
 */
async function create(
  context: Context,
  { body: { name, from }, caller }: { readonly body: CreateQueueBody; readonly caller: Caller },
  planWith: (topics: readonly string[]) => QueuePlan,
  write: Write,
): Promise<Creation & ServedQueue> {
  const { metadata } = context
  const topicsBefore = await topicsOf(context, name)
  const plan = planWith(topicsBefore)
  if (typeof from === 'object' && FROM in plan.groupConfig && topicsBefore.length === 0)
    await requireOffsets(context, caller, from.group, plan.topic)
  await carryOut(context, name, plan, null)
  if (plan.groupConfig[DIRECT] === 'true' && topicsBefore.length > 0) await requireNoConsumers(context, name)
  if (plan.groupConfig[WHERE] && topicsBefore.length > 0) await requireNoDelayedJobs(context, name)
  const { isNew } = await open(context, name, { version: metadata.image.version })
  await carryOut(context, name, plan, write)

  const body = {
    version: metadata.image.version,
    topic: plan.topic,
    ...(from === 'latest' && { from: 'latest' as const }),
  }
  const { brokerId } = await open(context, name, body)
  await askAll(context, requestOf(routes.openQueue, { params: { groupId: name }, body }), brokerId)
  return { plan, isNew, topic: plan.topic, topics: topicsBefore.length > 0 ? topicsBefore : [plan.topic] }
}

/** A group with a misspelt name has committed nothing, and the queue would run all events of the topic again. */
async function requireOffsets(context: Context, caller: Caller, group: string, topic: string): Promise<void> {
  requireAll(context.security.accessOf(caller), [onGroup('DESCRIBE', group)])
  const known = await groupOf(context, group, caller).catch(error =>
    error instanceof DmqError && error.code === 'UNKNOWN_GROUP' ? null : Promise.reject(error),
  )
  if (known?.offsets.some(one => one.topic === topic)) return
  throw new DmqError(
    'INVALID_REQUEST',
    `from names the consumer group ${JSON.stringify(group)}, which ${known === null ? 'does not exist' : `has committed no offsets in ${topic}`}. dmq group list shows the groups`,
  )
}

/** The delayed jobs of a plain queue are records of its topic, which a filter would take for events. */
async function requireNoDelayedJobs(context: Context, name: string): Promise<void> {
  const from = shareRulesOf(context.metadata.image.cluster, name).subscription?.from
  if (!isSwitched(from ?? '')) return
  const { schedule, tracked, ofStatuses } = await queueOf(context, name)
  const withStatus = (tracked?.delayed ?? 0) - (ofStatuses?.retrying ?? 0)
  if (schedule?.count !== withStatus)
    throw new DmqError(
      'INVALID_CONFIG',
      `where could drop the delayed jobs that ${name} has from when it was not direct. Leave it out until those have run`,
    )
}

async function requireNoConsumers(context: Context, name: string): Promise<void> {
  const consumers = (await queueOf(context, name)).workers.filter(({ protocol }) => protocol === 'kafka')
  if (consumers.length > 0)
    throw new DmqError(
      'INVALID_CONFIG',
      `a direct queue has no share consumers, and ${name} has ${consumers.length}. Stop them first, or leave the queue as it is`,
    )
}

/** Resolves with null if the request itself was refused. If the cluster has failed it, those that wait fail too: their turns would add up. */
function servedBy(creating: Promise<ServedQueue>): Promise<ServedQueue | null> {
  const served = creating.catch(error =>
    error instanceof DmqError && ERRORS[error.code].status < 500 ? null : Promise.reject(error),
  )
  // Nobody may wait.
  served.catch(() => {})
  return served
}

/**
 * The topics are proposed together, and share a commit. The configs come before, since the limit of queues counts them: a queue
 * that is refused must leave no topics. A `write` of null only checks.
 */
async function carryOut(context: Context, name: string, plan: QueuePlan, write: Write | null): Promise<void> {
  const { topics, proposer } = context.controller.duties
  const intent: Intent = { type: 'ChangeOwnConfigCommand', kind: 'group', name, config: plan.groupConfig }
  if (write === null) proposer.check(intent)
  else if (Object.keys(plan.groupConfig).length > 0) await proposer.submit(write, () => intent)
  await Promise.all([
    ...plan.newTopics.map(topic => {
      const ledWith = neighbourOf(context.metadata.image, name, plan, topic.topicName)
      return topics.create({ ...topic, ledWith }, write).catch(unlessCreatedMeanwhile)
    }),
    ...plan.changedTopics.map(({ topicName, config }) => topics.updateConfig(topicName, config, write)),
  ])
}

function isDone({ groupConfig, newTopics, changedTopics }: QueuePlan): boolean {
  return Object.keys(groupConfig).length + newTopics.length + changedTopics.length === 0
}

function answerOf({ cluster }: Image, name: string, { plan, isNew }: Creation) {
  const createdTopics = plan.newTopics.map(({ topicName }) => topicName).sort()
  const { topic, letterTopic, scheduleTopic, keptLimits } = plan
  const rules = shareRulesOf(cluster, name)
  const retries = { attempts: rules.deliveriesMax, retryMs: retryMsOf(rules) }
  const created: CreatedQueue = { name, topic, letterTopic, scheduleTopic, isNew, createdTopics, ...retries }
  return new Answer(isNew ? 201 : 200, {
    ...created,
    isDirect: rules.isDirect,
    ...(keptLimits.length > 0 && { keptLimits }),
    ...(plan.groupConfig[OF_BULLMQ] === 'true' && { isMarkedBullmq: true }),
  })
}

/** Each job is written to its topic and to the coordinator of its queue, and some to the schedule first. On one node they take no hop. */
function neighbourOf(
  image: Image,
  queue: string,
  plan: QueuePlan,
  topicName: string,
): TopicPartition | undefined {
  if (plan.topic === plan.scheduleTopic) return undefined
  if (topicName === plan.scheduleTopic) return { topic: plan.topic, partition: 0 }
  const groups = image.topic(GROUPS_TOPIC)?.rows
  return topicName === plan.topic && groups
    ? { topic: GROUPS_TOPIC, partition: partitionOfId(queue, groups.length) }
    : undefined
}

function needsOf(
  access: Access,
  { topic, letterTopic, scheduleTopic, groupConfig, newTopics, changedTopics }: QueuePlan,
): Need[] {
  return [
    onJobs(access, 'READ', topic),
    ...needsOfSelection(groupConfig, topic),
    ...(letterTopic === null ? [] : [onJobs(access, 'WRITE', letterTopic)]),
    ...newTopics
      .filter(({ topicName }) => topicName === scheduleTopic && topicName !== topic)
      .map(({ config = {} }) =>
        QUEUE_TOPIC in config ? onTopic('READ', topic) : onJobs(access, 'WRITE', topic),
      ),
    ...newTopics.map(({ topicName }) => onTopicOrCluster(access, 'CREATE', topicName)),
    ...[...newTopics, ...changedTopics]
      .filter(({ topicName }) => topicName === topic && topicName !== scheduleTopic)
      .flatMap(({ config }) => needsOfTopicConfig(config)),
    ...changedTopics.map(({ topicName }) => onTopic('ALTER_CONFIGS', topicName)),
  ]
}

/** Queues may share a topic, and a client of Kafka may create it too. */
function unlessCreatedMeanwhile(error: unknown): void {
  if (!(error instanceof DmqError && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
}

/** Any storage node will do. Another one is taken each time, so that a repeat gets past one that hangs. */
async function open(context: Context, groupId: string, body: OpenQueueBody) {
  const { image } = context.metadata
  const live = image.brokers().filter(one => one.incarnationId !== null && image.isActive(one.brokerId))
  const broker = live[Math.floor(context.clock.epoch()) % live.length]
  if (broker === undefined)
    throw new DmqError('NOT_ENOUGH_BROKERS', 'a queue needs a storage node, and none is online')
  const { brokerId } = broker
  const request = requestOf(routes.openQueue, { params: { groupId }, body })
  const { isNew } = await askStorage(context, brokerId, request, QUEUE_MS_MAX)
  return { brokerId, isNew }
}
