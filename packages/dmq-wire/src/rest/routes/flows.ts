import { queueLogNameOf } from '../../base/queue-log-name.ts'
import { onGroup, onTopic } from '../../security/acl.ts'
import { onStatuses, permissionsForKind } from '../change-needs.ts'
import {
  CancelFlowBody,
  CancelledFlow,
  ChildrenBody,
  ChildrenPage,
  FlowQuery,
  FlowTree,
} from '../flow-schemas.ts'
import { QueueParams } from '../job-schemas.ts'
import { NameQuery } from '../named-path.ts'
import { nameOf, rights, textIn } from '../needs.ts'
import { AwaitedFlow, AwaitFlowBody } from '../pending-schemas.ts'
import { relayed, storageRoute } from '../route.ts'

export const readChildren = storageRoute({
  name: 'readChildren',
  method: 'POST',
  path: '/queues/:groupId/tracked/children',
  needs: rights(({ params, body }, access) =>
    typeof body.lock === 'number'
      ? permissionsForKind(access, textIn(params.groupId), 'work')
      : [onStatuses(access, 'READ', textIn(params.groupId))],
  ),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Returns a page of the children of a job, with their results.',
    description:
      "With the lock of the job it needs what a worker needs, and else READ on the queue's schedule. An operator without that sees no results and no reasons.",
    params: QueueParams,
    body: ChildrenBody,
    response: { 200: ChildrenPage },
  },
})

export const showFlowAtStorage = storageRoute({
  name: 'showFlow',
  method: 'GET',
  path: '/queues/:groupId/flow',
  needs: rights(({ params, query }, access) => [onStatuses(access, 'READ', nameOf(params.groupId, query))]),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'Returns a job and its descendants, each with its state.',
    description:
      "It needs READ on the queue's schedule, and looks into the other queues for which the caller has that.",
    params: QueueParams,
    querystring: FlowQuery,
    response: { 200: FlowTree },
  },
})
export const showFlow = relayed(showFlowAtStorage)

export const cancelFlowAtStorage = storageRoute({
  name: 'cancelFlow',
  method: 'POST',
  path: '/queues/:groupId/flow/cancel',
  needs: rights(({ params, query }, access) =>
    permissionsForKind(access, nameOf(params.groupId, query), 'operate'),
  ),
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary:
      'Removes the unfinished descendants of a job, also running ones. The job fails unless it has finished, and can be retried.',
    description: 'It needs READ and WRITE on the schedules of all queues of the flow.',
    params: QueueParams,
    querystring: NameQuery,
    body: CancelFlowBody,
    response: { 200: CancelledFlow },
  },
})
export const cancelFlow = relayed(cancelFlowAtStorage)

export const awaitFlowAtStorage = storageRoute({
  name: 'awaitFlow',
  method: 'POST',
  path: '/queues/:groupId/flow/wait',
  needs: rights(({ params, query }, access) => {
    const queue = nameOf(params.groupId, query)
    const ofWorkers = onGroup('DESCRIBE', queue)
    return [access.isGranted(ofWorkers) ? ofWorkers : onTopic('DESCRIBE', queueLogNameOf(queue))]
  }),
  nameInQuery: 'groupId',
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Waits for a second at most until all queues of a flow have applied a change.',
    description:
      "Give the `awaited` of the last `pending`, for as long as a response has one. Without it, it waits for the removals that are under way. It needs DESCRIBE on the queue's group or on its schedule.",
    params: QueueParams,
    querystring: NameQuery,
    body: AwaitFlowBody,
    response: { 200: AwaitedFlow },
  },
})
export const awaitFlow = relayed(awaitFlowAtStorage)
