import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { DmqError, nullIfRefused } from 'dmq-wire/base/errors'
import type { FlowsTouched } from 'dmq-wire/rest/bulk-schemas'
import { groupIn } from 'dmq-wire/rest/named-path'
import type { QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { deadLetterPrefixOf } from '../../../shared/metadata/dead-letter-topic.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { RETENTION_WAITS_FOR } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onTopicOrCluster, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { visibleRelatives } from '../../../shared/rest/rights/visible.ts'
import { askAll } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { unkeyedWriteOf } from '../write.ts'
import { sparedTopics } from './spared-topics.ts'
import { askAbout, queueOf, requireQueue } from './views.ts'

/** Its configs go last. So a request that has failed halfway still finds the queue when it is repeated. */
export const handleDeleteQueue = metadataEndpoint(routes.deleteQueue, async (context, call) => {
  const { topics, proposer } = context.controller.duties
  const name = groupIn(call)
  requireQueue(context, name)
  const queue = await queueOf(context, name)
  const { image } = context.metadata
  const all = topicsOf(queue).filter(topic => image.topic(topic) !== undefined)
  const own = call.query.keepTopics === true ? [] : await ownTopics(context, name, all)
  const spared = await sparedTopics(context, queue, own)
  const deletedTopics = own.filter(topic => !spared.some(one => one.topic === topic))
  const keptTopics = all.filter(topic => !deletedTopics.includes(topic))
  const waiting = keptTopics.filter(topic => image.topic(topic)?.config[RETENTION_WAITS_FOR] === name)
  const access = context.security.accessOf(call.caller)
  requireAll(access, [
    ...deletedTopics.map(topic => onTopicOrCluster(access, 'DELETE', topic)),
    ...waiting.map(topic => onTopic('ALTER_CONFIGS', topic)),
  ])
  requireNoDelayedRecords(queue, deletedTopics)
  const unwrittenEvents = queue.ofStatuses?.outbox?.count
  const answer = {
    ...(unwrittenEvents && { unwrittenEvents }),
    deletedTopics,
    keptTopics: keptTopics.filter(one => access.sees(onTopic('DESCRIBE', one))),
    spared: spared
      .filter(({ topic }) => access.sees(onTopic('DESCRIBE', topic)))
      .map(one => ({ ...one, groups: one.groups.filter(group => access.sees(onGroup('DESCRIBE', group))) })),
  }
  if (call.query.validateOnly === true) {
    const flows = await flowsThrough(context, name)
    return {
      ...answer,
      ...(flows && { flows: { ...flows, relatives: visibleRelatives(access, flows.relatives) } }),
    }
  }

  if (call.query.dropsEvents !== true) requireNoEvents(queue)
  const write = unkeyedWriteOf(context, call)
  const { schedule } = queue
  for (const topic of deletedTopics) {
    // Told first: a deletion that times out may still happen, and a repeat would not find the topic.
    call.alsoChanges?.([{ resourceType: 'TOPIC', resourceName: topic }])
    await topics.delete(topic, topic === schedule?.topic, write)
  }
  for (const topic of waiting) await topics.updateConfig(topic, { [RETENTION_WAITS_FOR]: null }, write)
  await askAbout(context, name, requestOf(routes.deleteCoordinatedQueue, { params: { groupId: name } }))
  const keys = Object.keys(ownConfigOf(context.metadata.image.cluster, { kind: 'group', name }) ?? {})
  const config = Object.fromEntries(keys.map(key => [key, null]))
  if (keys.length > 0)
    await proposer.submit(write, () => ({ type: 'ChangeOwnConfigCommand', kind: 'group', name, config }))
  await proposer.submit(write, () => ({ type: 'NoteDeletionCommand', queue: name }))
  return answer
})

function requireNoEvents({ name, schedule, ofStatuses }: QueueView): void {
  const count = ofStatuses?.outbox?.count
  const advice = `Nothing was deleted. ${commandLine('explain queue', [name])} says why. To delete the queue without them, give --drop-events`
  if (count)
    throw new DmqError(
      'INVALID_REQUEST',
      `the jobs of ${name} have published ${counted(count, 'event')} that no topic has yet. ${advice}`,
    )
  if (schedule?.count === null)
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `the leader of ${name} does not answer, and may have published events that no topic has yet. ${advice}`,
    )
}

/** The log of a queue with the name of its topic also has the delayed records of that topic, which are meant for all its readers. */
function requireNoDelayedRecords({ name, topics, schedule }: QueueView, deleted: readonly string[]): void {
  const count = schedule?.delayedRecords ?? 0
  if (count === 0 || !topics.includes(name) || deleted.includes(name) || !deleted.includes(schedule!.topic))
    return
  throw new DmqError(
    'INVALID_REQUEST',
    `the topic ${name} stays, and would lose its ${counted(count, 'delayed record')} with the queue. Nothing was deleted. Give --keep-topics, or cancel them first: ${commandLine('topic delayed', [name])} --cancel-all`,
  )
}

/** Undefined: none is known. A queue whose schedule has no leader can be deleted with `dropsEvents`. */
async function flowsThrough(context: Context, groupId: string): Promise<FlowsTouched | undefined> {
  const body = { action: 'purge', state: 'all', dryRun: true } as const
  const request = requestOf(routes.changeJobsAtStorage, { params: { groupId }, body })
  return (await askAbout(context, groupId, request).catch(nullIfRefused))?.flows
}

/** The schedule comes first: it is found by its target. */
function topicsOf({ schedule, topics, letterTopic }: QueueRow): string[] {
  return [...new Set([schedule?.topic, ...topics, letterTopic])].filter(topic => topic != null)
}

/** Resolves with the topics that are named after the queue, and that no other queue uses. */
async function ownTopics(context: Context, name: string, all: readonly string[]): Promise<string[]> {
  const { answers, silent } = await askAll(context, requestOf(routes.listCoordinatedQueues))
  if (silent.length > 0)
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `broker ${silent[0]} does not say whether its queues use the topics of ${name}. Nothing was deleted; try again`,
    )
  const others = answers.flatMap(({ queues }) => queues).filter(queue => queue.name !== name)
  const used = new Set(others.flatMap(topicsOf))
  const named = [queueLogNameOf(name), name, `${deadLetterPrefixOf(context.metadata.image)}${name}`]
  return all.filter(topic => named.includes(topic) && !used.has(topic))
}
