// What a caller may see of the jobs of a queue, and do to them.

import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { onStatuses } from 'dmq-wire/rest/change-needs'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { groupIn, type NamesGroup } from 'dmq-wire/rest/named-path'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import { onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { QueueJobs } from '../../jobs/views/queue-jobs.ts'
import { requireServing } from '../../node/serving.ts'
import type { StorageContext } from '../context.ts'
import { bareStatus } from './queue-log.ts'

export type QueueCall = NamesGroup & { readonly caller: Caller }

/** Opens a queue for a caller who looks for a single job, which takes the permissions of a redrive. */
export function openToHandle(context: StorageContext, call: QueueCall): QueueJobs {
  requireServing(context)
  const queue = new QueueJobs(context, groupIn(call))
  const access = context.security.accessOf(call.caller)
  const names = [queue.topicName, queue.rules.letterTopic ?? []].flat()
  requireAll(
    access,
    names.map(topic => onJobs(access, 'READ', topic)),
  )
  return queue
}

export function openToChange(context: StorageContext, call: QueueCall): QueueJobs {
  const queue = openToHandle(context, call)
  const { topicName: name } = queue
  if (!context.node.image.topic(name)?.config[COPY_OF]) return queue
  throw new DmqError(
    'INVALID_TOPIC',
    `${name} is being copied. Run first: ${commandLine('topic promote', [name])}`,
  )
}

/** Returns those of these phases whose jobs a caller may know of. Dead jobs are also for those who may know of the dead letters. */
export function visiblePhases(
  { security }: StorageContext,
  caller: Caller,
  { name, rules }: QueueJobs,
  phases: readonly Phase[],
): readonly Phase[] {
  const sees = (topic: string | null): boolean =>
    topic !== null && security.accessOf(caller).sees(onTopic('DESCRIBE', topic))
  return sees(queueLogNameOf(name))
    ? phases
    : phases.filter(phase => phase === 'dead' && sees(rules.letterTopic))
}

/** What a filter finds tells what the jobs have. Dead jobs are for those who may read the dead-letter queue. */
export function requireSearch(
  { security }: StorageContext,
  caller: Caller,
  { name, topicName, rules }: QueueJobs,
  phases: readonly Phase[],
): void {
  const searched = new Set(
    phases.flatMap(phase => {
      if (phase === 'dead') return [rules.letterTopic ?? topicName]
      return phase === 'running' ? [topicName] : [topicName, queueLogNameOf(name)]
    }),
  )
  const needs = Array.from(searched, topic => onTopic('READ', topic))
  requireAll(security.accessOf(caller), needs)
  for (const need of needs) security.audit.used(caller, need)
}

/** Returns the topic whose readers may see a job. Workers may read the queue's topic, and so the jobs that have been handed out. */
function guardOf({ name, topicName }: QueueJobs, { status }: FoundJob): string {
  return status.position === null ? queueLogNameOf(name) : topicName
}

/** Nobody has named a job in a list, so its id is a part of its content. A finished job is no longer for the workers of its topic. */
export function listedJob(
  context: StorageContext,
  caller: Caller,
  queue: QueueJobs,
  found: FoundJob,
): FoundJob {
  const keeper =
    found.phase === 'dead'
      ? queue.rules.letterTopic
      : found.phase === 'completed' && queueLogNameOf(queue.name)
  const guard = keeper || guardOf(queue, found)
  const job = visibleJob(context, caller, queue, found, guard)
  const access = context.security.accessOf(caller)
  if (access.sees(onTopic('READ', guard)) || access.sees(onStatuses(access, 'READ', queue.name))) return job
  const { runId: _, ...bare } = job
  const { givenId: __, ...status } = job.status
  return { ...bare, id: null, status: { ...status, id: '' } }
}

/** An operator handles jobs without seeing what is in them. */
export function visibleJob(
  { security }: StorageContext,
  caller: Caller,
  queue: QueueJobs,
  found: FoundJob,
  guard = guardOf(queue, found),
): FoundJob {
  const access = security.accessOf(caller)
  const status = access.sees(onTopic('READ', queueLogNameOf(queue.name)))
    ? found.status
    : bareStatus(found.status)
  const read = onTopic('READ', guard)
  if (!access.sees(read))
    return {
      ...found,
      status,
      id: found.phase === 'scheduled' ? found.id : null,
      name: null,
      reason: null,
      record: null,
    }
  security.audit.used(caller, read)
  return { ...found, status }
}
