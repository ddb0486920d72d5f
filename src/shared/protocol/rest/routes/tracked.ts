import { scheduleNameOf } from '../../../base/schedule-name.ts'
import type { Access } from '../../../security/access.ts'
import { type Need, onCluster, onGroup, onTopic } from '../../../security/acl.ts'
import { QueueParams } from '../job-schemas.ts'
import { rights, textIn } from '../needs.ts'
import { metadataRoute, storageRoute } from '../route.ts'
import {
  ChangesAnswer,
  ChangesBody,
  EventsAnswer,
  EventsBody,
  ReadAnswer,
  ReadBody,
} from '../tracked-schemas.ts'

const BODY_BYTES_MAX = 16 * 1024 * 1024
const MOVES = ['move', 'moveAll', 'remove', 'removeAll']
const ONLY_WRITE = ['add', 'note', 'publish']

/** An operator handles jobs without seeing what is in them. */
function onStatuses(access: Access, operation: 'READ' | 'WRITE', queue: string): Need {
  return onTopic(access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : operation, scheduleNameOf(queue))
}

type Kind = 'send' | 'work' | 'operate' | 'manage'

/** Senders add, and workers change the jobs whose locks they name. An operator moves and removes jobs, and writes nothing into them. */
function kindOf(name: string, given: unknown): Kind {
  const { lock, fields } = (given ?? {}) as { lock?: unknown; fields?: unknown }
  if (ONLY_WRITE.includes(name)) return 'send'
  if (MOVES.includes(name)) return fields === undefined ? 'operate' : 'manage'
  return lock === undefined ? 'manage' : 'work'
}

function needsOfChanges(access: Access, queue: string, changes: unknown): Need[] {
  const all = Array.isArray(changes) ? changes.flatMap(change => Object.entries(change ?? {})) : []
  const kinds = new Set<Kind>(all.length === 0 ? ['manage'] : all.map(([name, given]) => kindOf(name, given)))
  const schedule = scheduleNameOf(queue)
  const needs: Record<Kind, Need[]> = {
    send: [onTopic('WRITE', schedule)],
    work: [onGroup('READ', queue), onTopic('READ', queue)],
    operate: [onStatuses(access, 'READ', queue), onStatuses(access, 'WRITE', queue)],
    manage: [onTopic('READ', schedule), onTopic('WRITE', schedule)],
  }
  return [...kinds].flatMap(kind => needs[kind])
}

export const changeTrackedJobs = storageRoute({
  name: 'changeTrackedJobs',
  method: 'POST',
  path: '/queues/:groupId/tracked/change',
  needs: rights(({ params, body }, access) => needsOfChanges(access, textIn(params.groupId), body.changes)),
  audit: 'use',
  bodyBytesMax: BODY_BYTES_MAX,
  schema: {
    summary: 'Adds tracked jobs, and changes their statuses.',
    description:
      "To add needs WRITE on the queue's schedule. A change that names a lock needs what a worker needs. All else needs READ and WRITE on the schedule.",
    params: QueueParams,
    body: ChangesBody,
    response: { 200: ChangesAnswer },
  },
})

const READ = {
  name: 'readTrackedJobs',
  method: 'POST',
  path: '/queues/:groupId/tracked/read',
  needs: rights(({ params }, access) => [onStatuses(access, 'READ', textIn(params.groupId))]),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Returns the counts of tracked jobs, and statuses by id or by state.',
    description:
      "It needs READ on the queue's schedule. An operator without that sees no names, data, results, reasons or logs.",
    params: QueueParams,
    body: ReadBody,
    response: { 200: ReadAnswer },
  },
} as const
export const readTrackedJobsAtStorage = storageRoute(READ)
/** The storage node tells the audit log. */
export const readTrackedJobs = metadataRoute({ ...READ, audit: 'none' })

export const readJobEvents = storageRoute({
  name: 'readJobEvents',
  method: 'POST',
  path: '/queues/:groupId/tracked/events',
  needs: rights(({ params }) => [onTopic('READ', scheduleNameOf(textIn(params.groupId)))]),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Returns what has happened to the tracked jobs of a queue, and waits if that is nothing.',
    description: "It needs READ on the queue's schedule.",
    params: QueueParams,
    body: EventsBody,
    response: { 200: EventsAnswer },
  },
})
