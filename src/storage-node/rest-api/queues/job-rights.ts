// What a caller may see of the jobs of a queue, and do to them.

import { commandLine } from '../../../shared/base/command-line.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { groupIn, type NamesGroup } from '../../../shared/protocol/rest/named-path.ts'
import { olderStateOf } from '../../../shared/protocol/rest/older-words.ts'
import type { FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { onStatuses } from '../../../shared/protocol/rest/tracked-needs.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { jobNameOf } from '../../delivery/job-store/job-id.ts'
import { QueueJobs } from '../../jobs/queue-jobs.ts'
import type { Found, QueueTopics } from '../../jobs/source.ts'
import { onlyTopicOf } from '../../jobs/source.ts'
import type { StorageContext } from '../context.ts'
import { requireServing } from '../endpoints/serving.ts'
import { bareStatus } from './tracked-queue.ts'

export type QueueCall = NamesGroup & { readonly caller: Caller }

/** Opens a queue with the topics that the caller may know of. */
export function openToList(context: StorageContext, call: QueueCall): Promise<QueueJobs> {
  const access = context.security.accessOf(call.caller)
  return QueueJobs.open(context, groupIn(call), topic => access.sees(onTopic('DESCRIBE', topic)))
}

/** The same for a caller who looks for a single job, which takes the permissions of a redrive. */
export async function openToHandle(context: StorageContext, call: QueueCall): Promise<QueueJobs> {
  requireServing(context)
  const queue = await openToList(context, call)
  const access = context.security.accessOf(call.caller)
  const { letterTopic } = shareRulesOf(context.node.image.cluster, groupIn(call))
  const names = [...queue.topicNames, ...(letterTopic === null ? [] : [letterTopic])]
  requireAll(
    access,
    names.map(topic => onJobs(access, 'READ', topic)),
  )
  return queue
}

export async function openToChange(context: StorageContext, call: QueueCall): Promise<QueueJobs> {
  const queue = await openToHandle(context, call)
  const { name, config } = onlyTopicOf(queue.topics)
  if (!config[COPY_OF]) return queue
  throw new DmqError(
    'INVALID_TOPIC',
    `${name} is being copied. Run first: ${commandLine('topic promote', [name])}`,
  )
}

/** What a filter finds tells what the jobs have. Dead jobs are for those who may read the dead-letter queue, wherever they are stored. */
export function requireSearch(
  { security, node }: StorageContext,
  caller: Caller,
  { queue, topics, letters, schedule }: QueueTopics,
  phases: readonly Phase[],
): void {
  // The statuses have dead jobs also for a caller who may not know of the dead-letter queue. A search of only dead jobs would seem to find none.
  const ofDead = schedule === null && phases.length > 1 ? letters : letterTopicOf(node.image, queue)
  const searched = new Set(
    phases.flatMap(phase => {
      if (phase === 'dead') return ofDead === null ? topics : [ofDead]
      return phase === 'running' || schedule === null ? topics : [...topics, schedule]
    }),
  )
  const needs = Array.from(searched, ({ name }) => onTopic('READ', name))
  requireAll(security.accessOf(caller), needs)
  for (const need of needs) security.audit.used(caller, need)
}

function letterTopicOf(image: Image, queue: string): Topic | null {
  return image.topic(shareRulesOf(image.cluster, queue).letterTopic ?? '') ?? null
}

/** Nobody has named a job in a list, so its id is a part of its content. A finished job is no longer for the workers of its topic. */
export function listedJob(
  context: StorageContext,
  caller: Caller,
  topics: QueueTopics,
  found: Found,
): FoundJob {
  const { phase } = found.job
  const keeper =
    phase === 'dead' && !found.job.isDying
      ? letterTopicOf(context.node.image, topics.queue)
      : phase === 'completed' && topics.schedule
  const source = keeper || found.source
  const job = visibleJob(context, caller, topics, { ...found, source })
  const access = context.security.accessOf(caller)
  if (access.sees(onTopic('READ', source.name))) return job
  if (job.status === undefined) return { ...job, id: null }
  if (access.sees(onStatuses(access, 'READ', topics.queue))) return job
  const { runId: _, ...bare } = job
  const { givenId: __, ...status } = job.status
  return { ...bare, id: null, status: { ...status, id: '' } }
}

/** An operator handles jobs without seeing what is in them. */
export function visibleJob(
  { security }: StorageContext,
  caller: Caller,
  { queue }: QueueTopics,
  { job: { isDying, ...whole }, source, letters: [letter] }: Found,
): FoundJob {
  const access = security.accessOf(caller)
  const { status, record, phase } = whole
  const seesStatus = status === undefined || access.sees(onTopic('READ', scheduleNameOf(queue)))
  const job = {
    ...whole,
    ...(!seesStatus && { status: bareStatus(status) }),
    state: olderStateOf({ phase, isDying }),
    ...(letter !== undefined && { before: `${letter.partition}:${letter.offset + 1}` }),
    // The record of a dead job is its dead letter, which has the time of its death.
    sentAt: status?.addedAt ?? (phase === 'dead' && !isDying ? null : (record?.timestamp ?? null)),
  }
  const read = onTopic('READ', source.name)
  if (!access.sees(read))
    return { ...job, id: phase === 'scheduled' ? job.id : null, name: null, reason: null, record: null }
  security.audit.used(caller, read)
  return { ...job, name: status?.name ?? jobNameOf(record?.headers ?? []) }
}
