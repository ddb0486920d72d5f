import { queueLogNameOf } from '../../base/queue-log-name.ts'
import { onTopic } from '../../security/acl.ts'
import { fieldsOf } from '../change-kind.ts'
import { onStatuses, permissionsForChanges, permissionsForKind } from '../change-needs.ts'
import { ChangesAnswer, ChangesBody } from '../job-change-schemas.ts'
import { EventsAnswer, EventsBody, ReadAnswer, ReadBody } from '../job-read-schemas.ts'
import { QueueParams } from '../job-schemas.ts'
import { rights, textIn } from '../needs.ts'
import { Presence, PresenceBody } from '../presence-schemas.ts'
import { relayed, storageRoute } from '../route.ts'
import { CHANGES_BYTES_MAX } from '../status-limits.ts'

export const changeTrackedJobs = storageRoute({
  name: 'changeTrackedJobs',
  method: 'POST',
  path: '/queues/:groupId/tracked/change',
  needs: rights(({ params, body }, access) => permissionsForChanges(access, textIn(params.groupId), body)),
  audit: 'use',
  bodyBytesMax: CHANGES_BYTES_MAX,
  schema: {
    summary: 'Adds jobs, and changes their statuses.',
    description:
      "To add, to signal, or to send no changes, needs WRITE on the queue's schedule. `take`, and a change that names a lock, need what a worker needs. All else needs READ and WRITE on the schedule. So does an add that has `past`, replaces a job that waits or runs, names a note in `unless` that does not begin with `deduplication `, or has the id or the fields of a job scheduler of BullMQ. `ifNotes` and `ifJobs` need READ on the schedule. To publish `paused` or `resumed`, ALTER_CONFIGS on the group stands in for READ. Each descendant needs on its own queue what its add would, and one that `adopts` needs READ there too. To remove or cancel descendants needs READ and WRITE on their schedules. With `Prefer: no-headers`, the jobs of a `take` may come without their headers.",
    params: QueueParams,
    body: ChangesBody,
    response: { 200: ChangesAnswer },
  },
})
export const relayedChangeTrackedJobs = relayed(changeTrackedJobs)

export const readTrackedJobsAtStorage = storageRoute({
  name: 'readTrackedJobs',
  method: 'POST',
  path: '/queues/:groupId/tracked/read',
  needs: rights(({ params }, access) => [onStatuses(access, 'READ', textIn(params.groupId))]),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Returns the counts of jobs, and statuses by id or by state.',
    description:
      "It needs READ on the queue's schedule. An operator without that sees no names, data, results, reasons or logs.",
    params: QueueParams,
    body: ReadBody,
    response: { 200: ReadAnswer },
  },
})
export const readTrackedJobs = relayed(readTrackedJobsAtStorage)

export const readJobEvents = storageRoute({
  name: 'readJobEvents',
  method: 'POST',
  path: '/queues/:groupId/tracked/events',
  needs: rights(({ params }) => [onTopic('READ', queueLogNameOf(textIn(params.groupId)))]),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Returns what has happened to the jobs of a queue, and waits if that is nothing.',
    description: "It needs READ on the queue's schedule.",
    params: QueueParams,
    body: EventsBody,
    response: { 200: EventsAnswer },
  },
})

export const tellPresence = storageRoute({
  name: 'tellPresence',
  method: 'POST',
  path: '/queues/:groupId/tracked/presence',
  needs: rights(({ params, body }, access) =>
    fieldsOf(body.client).role === 'events'
      ? [onTopic('READ', queueLogNameOf(textIn(params.groupId)))]
      : permissionsForKind(access, textIn(params.groupId), 'work'),
  ),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Lists a worker or a reader of events; or returns that list. Nothing is stored.',
    description: "A reader of events needs READ on the queue's schedule. All else needs what a worker needs.",
    params: QueueParams,
    body: PresenceBody,
    response: { 200: Presence },
  },
})
