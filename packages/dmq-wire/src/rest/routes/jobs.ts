import { onGroup, onTopic } from '../../security/acl.ts'
import { QUEUES_MAX } from '../job-limits.ts'
import {
  AcknowledgeAnswer,
  AcknowledgeBody,
  QueueParams,
  ReceiveAnswer,
  ReceiveBody,
  ReceiveInOrderAnswer,
  ReceiveInOrderBody,
} from '../job-schemas.ts'
import { NameQuery } from '../named-path.ts'
import { groupPermission, nameOf, rights, textIn } from '../needs.ts'
import { storageRoute } from '../route.ts'
import { CHANGES_BYTES_MAX } from '../status-limits.ts'

export const receiveJobs = storageRoute({
  name: 'receiveJobs',
  method: 'POST',
  path: '/queues/:groupId/receive',
  needs: rights(({ params, query, body }, access) => {
    const group = nameOf(params.groupId, query)
    return [
      onGroup('READ', group),
      onTopic('READ', body.topic === undefined ? access.topicOfQueue(group) : textIn(body.topic)),
    ]
  }),
  nameInQuery: 'groupId',
  audit: 'use',
  bodyBytesMax: CHANGES_BYTES_MAX,
  isIdempotent: true,
  schema: {
    summary: 'Locks jobs of a queue for a worker, and returns them.',
    description:
      'Any storage node serves it. It returns as soon as there is a job, and may carry the acknowledgements of earlier ones. Give it a requestId, and repeat it with that if its response is lost.',
    params: QueueParams,
    querystring: NameQuery,
    body: ReceiveBody,
    response: { 200: ReceiveAnswer },
  },
})

export const receiveInOrder = storageRoute({
  name: 'receiveInOrder',
  method: 'POST',
  path: '/jobs/receive',
  needs: rights(({ body: { queues } }, access) =>
    (Array.isArray(queues) && queues.length > 0 ? queues.slice(0, QUEUES_MAX) : [null]).flatMap(queue => [
      onGroup('READ', textIn(queue?.name)),
      onTopic('READ', textIn(queue?.topic ?? access.topicOfQueue(textIn(queue?.name)))),
    ]),
  ),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary:
      'Locks jobs of several queues for a worker. A queue gets only the slots that those before it leave.',
    description: 'It is repeated like the receive of one queue. Each job is acknowledged at its own queue.',
    body: ReceiveInOrderBody,
    response: { 200: ReceiveInOrderAnswer },
  },
})

export const acknowledgeJobs = storageRoute({
  name: 'acknowledgeJobs',
  method: 'POST',
  path: '/queues/:groupId/acknowledge',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  audit: 'use',
  bodyBytesMax: CHANGES_BYTES_MAX,
  isIdempotent: true,
  schema: {
    summary: 'Accepts, releases, rejects or renews jobs, or lets them wait, by their receipts.',
    description:
      'It needs READ on the topics of the receipts too, and WRITE on those of its events. It answers when all is committed, and may be repeated. A late accept counts, unless the job is dead, or has a status and another worker holds it.',
    params: QueueParams,
    querystring: NameQuery,
    body: AcknowledgeBody,
    response: { 200: AcknowledgeAnswer },
  },
})
