/** Changes of queues that the controller makes. The library may know only storage nodes, so these pass them on in its name. */

import { DmqError, ERRORS, type ErrorCode } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { groupIn } from 'dmq-wire/rest/named-path'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf } from 'dmq-wire/rest/route'
import { onTopic } from 'dmq-wire/security/acl'
import { Answer } from '../../../shared/http/answer.ts'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { QUEUES_KNOW_THEIR_DATABASE, supports } from '../../../shared/metadata/features.ts'
import { bullmqDbIn } from '../../../shared/metadata/share-config.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import type { Changed, ChangeRequest, PassedOnRoute } from '../../node/client-changes.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'

/** The controller waits for storage nodes, and those for leaders. */
const CHANGE_MS = 30_000

export const handleCreateQueue = storageEndpoint(
  routes.createQueueAtStorage,
  async ({ node }, { body, caller }) => {
    const request = { ...requestOf(routes.createQueue, { body }), caller }
    const created = bodyOf(request, await node.controller.queues.create(request, CHANGE_MS))
    return new Answer(created.isNew ? 201 : 200, created)
  },
)

/** Applications need not be allowed to change their queues, so this node asks in its own name. */
export const handleClaimDatabase = storageEndpoint(routes.claimDatabase, async (context, call) => {
  const { node, security } = context
  const name = groupIn(call)
  const access = security.accessOf(call.caller)
  const topics = [name, queueLogNameOf(name)]
  if (!topics.some(topic => access.sees(onTopic('READ', topic)) || access.sees(onTopic('WRITE', topic))))
    return {}
  const { cluster } = node.image
  const db = bullmqDbIn(ownConfigOf(cluster, { kind: 'group', name }))
  if (db !== null) return { db }
  if (!supports(cluster, QUEUES_KNOW_THEIR_DATABASE) || !hasSubscription(node.image, name)) return {}
  const recorded = await node.controller.recordDatabase(name, call.body.db)
  if (recorded !== null) return recorded
  throw new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `no controller has recorded the database of ${name}; try again`,
  )
})

function pausing(
  atStorage: typeof routes.pauseQueueAtStorage | typeof routes.resumeQueueAtStorage,
  route: typeof routes.pauseQueue | typeof routes.resumeQueue,
) {
  return storageEndpoint(atStorage, (context, call) => {
    return passOn(context, withKeyOf(call, requestOf(route, { params: { groupId: groupIn(call) } })))
  })
}

/** With the caller's key, a change that arrives after its own repeat does not undo a later one. */
function withKeyOf<Request extends RestRequest>(
  { headers, caller }: Pick<Call, 'headers' | 'caller'>,
  request: Request,
) {
  const key = headers['idempotency-key']
  return { ...request, ...(typeof key === 'string' && { headers: { 'idempotency-key': key } }), caller }
}

export const handlePassOnPause = pausing(routes.pauseQueueAtStorage, routes.pauseQueue)
export const handlePassOnResume = pausing(routes.resumeQueueAtStorage, routes.resumeQueue)

export const handlePassOnPurge = storageEndpoint(routes.purgeQueueAtStorage, (context, call) => {
  const { body, caller } = call
  const request = requestOf(routes.purgeQueue, { params: { groupId: groupIn(call) }, body })
  return passOn(context, { ...request, caller })
})

export const handlePassOnLimits = storageEndpoint(routes.limitQueueAtStorage, (context, call) => {
  const request = requestOf(routes.limitQueue, { params: { groupId: groupIn(call) }, body: call.body })
  return passOn(context, withKeyOf(call, request))
})

async function passOn<R extends PassedOnRoute>(
  { node }: StorageContext,
  request: ChangeRequest<R>,
): Promise<AnswerOf<R>> {
  return bodyOf(request, await node.controller.change(request, CHANGE_MS))
}

function bodyOf<Body>(request: ChangeRequest, { failure, body }: Changed<Body>): Body {
  if (failure === null) return body!
  // The client is to ask a storage node again, and not to look for the controller.
  if (/_CONTROLLER$/.test(failure.code)) throw new DmqError('COORDINATOR_NOT_AVAILABLE', failure.message)
  if (Object.hasOwn(ERRORS, failure.code)) throw new DmqError(failure.code as ErrorCode, failure.message)
  throw new DmqError(request.isIdempotent ? 'COORDINATOR_NOT_AVAILABLE' : 'COMMIT_TIMEOUT', failure.message)
}
