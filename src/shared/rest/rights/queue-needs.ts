import { DmqError } from 'dmq-wire/base/errors'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { onCluster, onTopic, type Permission } from 'dmq-wire/security/acl'
import type { Access } from '../../security/access.ts'
import { refusal } from './judge.ts'

export function requireAll(access: Access, needs: readonly Permission[]): void {
  const lacking = needs.find(need => !access.may(need))
  if (lacking !== undefined) throw refusal(access.caller, lacking)
}

/** The right to move records of a topic within a queue. An operator, who may neither read nor write, sees none by that. */
export function onJobs(access: Access, operation: 'READ' | 'WRITE', topic: string): Permission {
  return onTopic(access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : operation, topic)
}

/** The right on the cluster will do as well, as in Kafka. */
export function onTopicOrCluster(access: Access, operation: 'CREATE' | 'DELETE', topic: string): Permission {
  return access.isGranted(onCluster(operation)) ? onCluster(operation) : onTopic(operation, topic)
}

export function managesAllQueues(access: Access): boolean {
  const sees = (need: Permission): boolean => access.sees(need)
  return sees(onCluster('ALTER')) || permissionsOnAllTopics(access).every(sees)
}

function permissionsOnAllTopics(access: Access): Permission[] {
  return [...access.permissionsOnAll('READ', 'TOPIC'), ...access.permissionsOnAll('WRITE', 'TOPIC')]
}

/** The flows in a schedule add jobs to any queue, and their rights were checked when they were sent. So their records are not for all to write. */
export function requireAllQueues(access: Access, why: string): void {
  if (managesAllQueues(access)) return
  const lacking = permissionsOnAllTopics(access).find(need => !access.may(need))!
  const { code, message } = refusal(access.caller, lacking)
  throw new DmqError(
    code,
    `${why}, which could add jobs to any queue or write to any topic. So this takes ALTER on the cluster, or READ and WRITE on all topics: ${message}`,
  )
}

type Purgeable = {
  readonly topics: readonly string[]
  readonly letterTopic: string | null
  /** Null: the queue has none, or that of a topic with another name, which is for all who read that topic. */
  readonly scheduleTopic: string | null
}

/** The purge of any state but `dead` removes jobs from the schedule, also one that leaves the scheduled jobs. */
export function permissionsForPurge(
  access: Access,
  { topics, letterTopic, scheduleTopic }: Purgeable,
  phases: readonly Phase[],
): Permission[] {
  const ofDead = phases.includes('dead') && letterTopic !== null ? [onJobs(access, 'READ', letterTopic)] : []
  if (ofDead.length === phases.length) return ofDead
  return [
    ...topics.map(topic => onJobs(access, 'READ', topic)),
    ...(scheduleTopic === null ? [] : [onJobs(access, 'WRITE', scheduleTopic)]),
    ...ofDead,
  ]
}
