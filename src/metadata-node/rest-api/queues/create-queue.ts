import { DmqError } from '../../../shared/base/errors.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { supports, TOPICS_ARE_QUEUES } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { GROUPS_TOPIC, partitionOfId } from '../../../shared/metadata/internal-topics.ts'
import { retryMsOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { SCHEDULE_TARGET } from '../../../shared/metadata/topic-config.ts'
import { writesBy } from '../../../shared/protocol/rest/needs.ts'
import type { CreatedQueue, OpenQueueBody } from '../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onJobs, onTopicOrCluster, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import type { Access } from '../../../shared/security/access.ts'
import { type Need, onTopic } from '../../../shared/security/acl.ts'
import type { Intent, Write } from '../../controller/proposer.ts'
import { askAll, askStorage } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { unkeyedWriteOf } from '../write.ts'
import { planQueue, type QueuePlan } from './queue-plan.ts'
import { QUEUE_MS_MAX, topicsOf } from './views.ts'

/**
 * A queue is several changes, and each of them is made only if it is missing. All are checked before the first, and the group
 * comes last: no worker gets a job before its configs and the topic for its letters are there.
 */
export const handleCreateQueue = metadataEndpoint(routes.createQueue, async (context, call) => {
  const { metadata } = context
  const { topics, proposer } = context.controller.duties
  const { name, from } = call.body
  if (!supports(metadata.image.cluster, TOPICS_ARE_QUEUES))
    throw new DmqError(
      'INVALID_REQUEST',
      `queues need metadata.version ${TOPICS_ARE_QUEUES}. Run: dmq features upgrade`,
    )
  const topicsBefore = await topicsOf(context, name)
  const plan = planQueue(metadata.image, call.body, topicsBefore)
  const access = context.security.accessOf(call.caller)
  requireAll(access, needsOf(access, plan))

  /** A `write` of null only checks. */
  async function carryOut(write: Write | null): Promise<void> {
    const intent: Intent = { type: 'ChangeOwnConfigCommand', kind: 'group', name, config: plan.groupConfig }
    if (write === null) proposer.check(intent)
    else if (Object.keys(plan.groupConfig).length > 0) await proposer.submit(write, () => intent)
    for (const topic of plan.newTopics) {
      const leader = leaderFor(metadata.image, name, plan, topic.topicName)
      await topics.create({ ...topic, leader }, write).catch(unlessCreatedMeanwhile)
    }
    for (const { topicName, config } of plan.changedTopics)
      await topics.updateConfig(topicName, config, write)
  }
  await carryOut(null)
  const { isNew } = await open(context, name, { version: metadata.image.version })
  await carryOut(unkeyedWriteOf(context, call))

  const body = { version: metadata.image.version, topic: plan.topic, ...(from && { from }) }
  await open(context, name, body)
  await askAll(context, requestOf(routes.openQueue, { params: { groupId: name }, body }))

  const createdTopics = plan.newTopics.map(({ topicName }) => topicName).sort()
  const { topic, letterTopic, scheduleTopic, keptLimits } = plan
  const rules = shareRulesOf(metadata.image.cluster, name)
  const retries = { attempts: rules.deliveriesMax, retryMs: retryMsOf(rules) }
  const created: CreatedQueue = { name, topic, letterTopic, scheduleTopic, isNew, createdTopics, ...retries }
  return new Answer(isNew ? 201 : 200, { ...created, ...(keptLimits.length > 0 && { keptLimits }) })
})

/** Each job is written to its topic and to the coordinator of its queue, and some to the schedule first. On one node they take no hop. */
function leaderFor(image: Image, queue: string, plan: QueuePlan, topicName: string): number | undefined {
  const preferredOf = (rows: readonly number[] = [], partition = 0): number | undefined =>
    rows.length === 0 ? undefined : image.partition(rows[partition]!).replicas[0]
  if (topicName === plan.scheduleTopic) return preferredOf(image.topic(plan.topic)?.rows)
  const groups = image.topic(GROUPS_TOPIC)?.rows
  return topicName === plan.topic && groups
    ? preferredOf(groups, partitionOfId(queue, groups.length))
    : undefined
}

function needsOf(
  access: Access,
  { topic, letterTopic, scheduleTopic, newTopics, changedTopics }: QueuePlan,
): Need[] {
  return [
    onJobs(access, 'READ', topic),
    ...(letterTopic === null ? [] : [onJobs(access, 'WRITE', letterTopic)]),
    ...(newTopics.some(({ topicName }) => topicName === scheduleTopic)
      ? [onJobs(access, 'WRITE', topic)]
      : []),
    ...newTopics.map(({ topicName }) => onTopicOrCluster(access, 'CREATE', topicName)),
    ...[...newTopics, ...changedTopics]
      .filter(({ topicName }) => topicName === topic)
      .flatMap(({ config }) => writesBy(config, SCHEDULE_TARGET)),
    ...changedTopics.map(({ topicName }) => onTopic('ALTER_CONFIGS', topicName)),
  ]
}

/** Several processes of one application create their queue at the same time. */
function unlessCreatedMeanwhile(error: unknown): void {
  if (!(error instanceof DmqError && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
}

/** Any storage node will do. Another one is taken each time, so that a repeat gets past one that hangs. */
function open(context: Context, groupId: string, body: OpenQueueBody) {
  const { image } = context.metadata
  const live = image.brokers().filter(one => one.incarnationId !== null && image.isActive(one.brokerId))
  const broker = live[Math.floor(context.clock.epoch()) % live.length]
  if (broker === undefined)
    throw new DmqError('NOT_ENOUGH_BROKERS', 'a queue needs a storage node, and none is online')
  return askStorage(
    context,
    broker.brokerId,
    requestOf(routes.openQueue, { params: { groupId }, body }),
    QUEUE_MS_MAX,
  )
}
