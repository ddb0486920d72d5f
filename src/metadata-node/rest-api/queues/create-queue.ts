import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError, ERRORS } from 'dmq-wire/base/errors'
import type { CreatedQueue, OpenQueueBody } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import { onGroup, onTopic, type Permission } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { Answer } from '../../../shared/http/answer.ts'
import { QUEUES_SUBSCRIBE, requireSupport } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsMigration } from '../../../shared/metadata/old-queues.ts'
import { FROM, OF_BULLMQ, retryMsOf, shareRulesOf, WHERE } from '../../../shared/metadata/share-config.ts'
import { hasSubscription, isSwitched } from '../../../shared/metadata/subscriptions.ts'
import { QUEUE_TOPIC } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { permissionsForTopicConfig } from '../../../shared/protocol/rest/topic-config-needs.ts'
import { onJobs, onTopicOrCluster, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import type { Access } from '../../../shared/security/access.ts'
import type { Intent, Write } from '../../controller/proposer.ts'
import { askAll, askStorage } from '../../node/storage-requests.ts'
import { groupOf } from '../clients/consumer-groups.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { checkScheduleTarget } from '../topics/becomes-schedule.ts'
import { unkeyedWriteOf } from '../write.ts'
import { planQueue, type QueuePlan } from './queue-plan.ts'
import { permissionsForSelection } from './subscription-plan.ts'
import { QUEUE_MS_MAX, queueOf, shareGroupFactsOf } from './views.ts'

type Creation = { readonly plan: QueuePlan; readonly isNew: boolean }

export const handleCreateQueue = metadataEndpoint(routes.createQueue, async (context, call) => {
  const { metadata } = context
  const { body, caller } = call
  requireSupport(metadata.image.cluster, QUEUES_SUBSCRIBE, 'queues need')
  const access = context.security.accessOf(caller)
  const planWith = (ofShareGroup: readonly string[]): QueuePlan => {
    const plan = planQueue(metadata.image, body, ofShareGroup, context.clock.epoch())
    requireAll(access, needsOf(access, plan))
    for (const { topicName, config } of plan.changedTopics)
      checkScheduleTarget(access, metadata.image, topicName, config)
    return plan
  }

  // Replicas of an application ask for the same queue at the same moment. One that finds nothing left to do is answered at once.
  const { queueCreations } = context.controller.duties
  for (
    let before = queueCreations.get(body.name);
    before !== undefined;
    before = queueCreations.get(body.name)
  ) {
    const plan = (await before) ? planWith([]) : null
    if (plan !== null && isDone(plan)) return answerOf(metadata.image, body.name, { plan, isNew: false })
  }
  const creation = await inTurn(context, body.name, async () => {
    const { name, from } = body
    const isQueue = hasSubscription(metadata.image, name)
    const { topics = [], members = [] } = isQueue ? {} : await shareGroupFactsOf(context, name)
    const plan = planWith(topics)
    if (members.length > 0)
      throw new DmqError(
        'GROUP_NOT_EMPTY',
        `${name} is a share group with members, and a queue has no share consumers. Stop them first, or choose another name`,
        { members },
      )
    // Applications create their queues at each start, at which the consumers may be down only for a moment.
    if (plan.takesOver && body.takesOver !== true && !awaitsMigration(metadata.image, name))
      throw new DmqError(
        'INVALID_REQUEST',
        `${name} is a share group. Choose another name, or make a queue of it, which its share consumers can never read again: ${commandLine('queue create', [name])} --yes`,
      )
    if (typeof from === 'object' && FROM in plan.groupConfig && !plan.takesOver)
      await requireOffsets(context, caller, from.group, plan.topic)
    if (isQueue && plan.groupConfig[WHERE]) await requireNoDelayedJobs(context, name)
    return create(context, name, plan, unkeyedWriteOf(context, call))
  })
  return answerOf(metadata.image, body.name, creation)
})

/** The creations of one queue take turns. The caller has seen that none is under way. */
export function inTurn<Result>(context: Context, name: string, work: () => Promise<Result>): Promise<Result> {
  const { queueCreations } = context.controller.duties
  const working = work().finally(() => queueCreations.delete(name))
  // If the cluster has failed it, those that wait fail too: their turns would add up.
  const isServed = working.then(
    () => hasSubscription(context.metadata.image, name),
    error => (error instanceof DmqError && ERRORS[error.code].status < 500 ? false : Promise.reject(error)),
  )
  // Nobody may wait.
  isServed.catch(() => {})
  queueCreations.set(name, isServed)
  return working
}

/** A queue is several changes, and each of them is made only if it is missing. All are checked before the first. */
export async function create(
  context: Context,
  name: string,
  plan: QueuePlan,
  write: Write,
): Promise<Creation> {
  const { metadata } = context
  await carryOut(context, name, plan, null)
  const { isNew } = await open(context, name, { version: metadata.image.version })
  await carryOut(context, name, plan, write)

  const body = { version: metadata.image.version, topic: plan.topic }
  const { brokerId } = await open(context, name, body)
  await askAll(context, requestOf(routes.openQueue, { params: { groupId: name }, body }), brokerId)
  return { plan, isNew }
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

/** The delayed jobs of an older release are records of the topic, which a filter would take for events. */
async function requireNoDelayedJobs(context: Context, name: string): Promise<void> {
  if (!isSwitched(shareRulesOf(context.metadata.image.cluster, name).subscription!.from)) return
  const { schedule } = await queueOf(context, name)
  if (schedule?.count === null || schedule?.delayedRecords)
    throw new DmqError(
      'INVALID_CONFIG',
      `where could drop the delayed jobs that ${name} has from an older release. Leave it out until those have run`,
    )
}

/**
 * The topics are proposed together, and share a commit. The configs come before, since the limit of queues counts them: a queue
 * that is refused must leave no topics. Those of a share group come last, since only its new log tells which topic it reads. A `write` of null only checks.
 */
async function carryOut(context: Context, name: string, plan: QueuePlan, write: Write | null): Promise<void> {
  const { topics, proposer } = context.controller.duties
  const intent: Intent = { type: 'ChangeOwnConfigCommand', kind: 'group', name, config: plan.groupConfig }
  const configure = async (): Promise<unknown> => {
    if (write === null) return proposer.check(intent)
    return Object.keys(plan.groupConfig).length > 0 && proposer.submit(write, () => intent)
  }
  const ledWith = plan.topic === plan.scheduleTopic ? undefined : { topic: plan.topic, partition: 0 }
  if (!plan.takesOver) await configure()
  await Promise.all([
    // A queue reads its topic without a hop, if one node leads both.
    ...plan.newTopics.map(topic =>
      topics
        .create({ ...topic, ledWith: topic.topicName === plan.scheduleTopic ? ledWith : undefined }, write)
        .catch(unlessCreatedMeanwhile),
    ),
    ...plan.changedTopics.map(({ topicName, config }) => topics.updateConfig(topicName, config, write)),
  ])
  if (plan.takesOver) await configure()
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
    isDirect: true,
    ...(keptLimits.length > 0 && { keptLimits }),
    ...(plan.groupConfig[OF_BULLMQ] === 'true' && { isMarkedBullmq: true }),
  })
}

function needsOf(
  access: Access,
  { topic, letterTopic, scheduleTopic, groupConfig, newTopics, changedTopics }: QueuePlan,
): Permission[] {
  return [
    onJobs(access, 'READ', topic),
    ...permissionsForSelection(groupConfig, topic),
    ...(letterTopic === null ? [] : [onJobs(access, 'WRITE', letterTopic)]),
    ...newTopics
      .filter(({ topicName }) => topicName === scheduleTopic && topicName !== topic)
      .map(({ config = {} }) =>
        QUEUE_TOPIC in config ? onTopic('READ', topic) : onJobs(access, 'WRITE', topic),
      ),
    ...newTopics.map(({ topicName }) => onTopicOrCluster(access, 'CREATE', topicName)),
    ...[...newTopics, ...changedTopics]
      .filter(({ topicName }) => topicName === topic && topicName !== scheduleTopic)
      .flatMap(({ config }) => permissionsForTopicConfig(config)),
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
