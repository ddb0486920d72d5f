import { DmqError } from '../../../shared/base/errors.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import type { QueueView } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import { type RestRequest, requestOf } from '../../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../../shared/protocol/rest/route.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleQueueRow } from '../../../shared/rest/rights/visible.ts'
import { onGroup } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { askAll, askCoordinator } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'

/** A storage node waits for the coordinator, and that for leaders. */
export const QUEUE_MS_MAX = 30_000

export const handleListQueues = metadataEndpoint(routes.listQueues, async (context, { caller }) => {
  const { answers, silent } = await askAll(context, requestOf(routes.listCoordinatedQueues))
  const access = context.security.accessOf(caller)
  const queues = answers
    .flatMap(({ queues }) => queues)
    .filter(({ name }) => access.sees(onGroup('DESCRIBE', name)))
    .map(row => visibleQueueRow(access, row))
  return { queues: queues.sort((a, b) => (a.name < b.name ? -1 : 1)), silent }
})

export const handleDescribeQueue = metadataEndpoint(
  routes.describeQueue,
  (context, { params, query, caller }) => queueOf(context, nameIn(params.groupId, query), caller),
)

export const handleListJobs = metadataEndpoint(routes.listJobs, (context, { params, query, caller }) => {
  const groupId = nameIn(params.groupId, query)
  const { name: _, ...filter } = query
  return askAbout(
    context,
    groupId,
    requestOf(routes.listJobsAtStorage, { params: { groupId }, query: filter }),
    caller,
  )
})

export const handleSearchJobs = metadataEndpoint(routes.searchJobs, (context, { params, query, caller }) => {
  const groupId = nameIn(params.groupId, query)
  const { name: _, ...filter } = query
  const request = requestOf(routes.searchJobsAtStorage, { params: { groupId }, query: filter })
  return askAbout(context, groupId, request, caller)
})

export const handleListLetters = metadataEndpoint(
  routes.listLetters,
  (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const { name: _, ...filter } = query
    const request = requestOf(routes.listLettersAtStorage, { params: { groupId }, query: filter })
    return askAbout(context, groupId, request, caller)
  },
)

export const handleCountReasons = metadataEndpoint(
  routes.countReasons,
  (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const { name: _, ...filter } = query
    return askAbout(
      context,
      groupId,
      requestOf(routes.countReasonsAtStorage, { params: { groupId }, query: filter }),
      caller,
    )
  },
)

export const handleFindJob = metadataEndpoint(routes.findJob, (context, { params, query, caller }) => {
  const groupId = nameIn(params.groupId, query)
  const { name: _, ...which } = query
  return askAbout(
    context,
    groupId,
    requestOf(routes.findJobAtStorage, { params: { groupId }, query: which }),
    caller,
  )
})

export const handleShowFlow = metadataEndpoint(routes.showFlow, (context, { params, query, caller }) => {
  const groupId = nameIn(params.groupId, query)
  const request = requestOf(routes.showFlowAtStorage, { params: { groupId }, query: { id: query.id } })
  return askAbout(context, groupId, request, caller)
})

export const handleCancelFlow = metadataEndpoint(
  routes.cancelFlow,
  (context, { params, query, body, caller }) => {
    const groupId = nameIn(params.groupId, query)
    return askAbout(
      context,
      groupId,
      requestOf(routes.cancelFlowAtStorage, { params: { groupId }, body }),
      caller,
    )
  },
)

export const handleListKeys = metadataEndpoint(routes.listKeys, (context, { params, query, caller }) => {
  const groupId = nameIn(params.groupId, query)
  const { name: _, ...asked } = query
  return askAbout(
    context,
    groupId,
    requestOf(routes.listKeysAtStorage, { params: { groupId }, query: asked }),
    caller,
  )
})

export const handleSetKey = metadataEndpoint(routes.setKey, (context, { params, query, body, caller }) => {
  const groupId = nameIn(params.groupId, query)
  return askAbout(context, groupId, requestOf(routes.setKeyAtStorage, { params: { groupId }, body }), caller)
})

export const handleReadTrackedJobs = metadataEndpoint(
  routes.readTrackedJobs,
  (context, { params, body, caller }) =>
    askAbout(context, params.groupId, requestOf(routes.readTrackedJobsAtStorage, { params, body }), caller),
)

export const handleShowOutcomes = metadataEndpoint(
  routes.showOutcomes,
  (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const { name: _, ...asked } = query
    return askAbout(
      context,
      groupId,
      requestOf(routes.showOutcomesAtStorage, { params: { groupId }, query: asked }),
      caller,
    )
  },
)

/** `caller`: only what it may see is returned. Throws UNKNOWN_GROUP. */
export function queueOf(context: Context, groupId: string, caller?: Caller): Promise<QueueView> {
  return askAbout(context, groupId, requestOf(routes.describeQueueAtStorage, { params: { groupId } }), caller)
}

/** Resolves with none for a queue that does not exist. */
export async function topicsOf(context: Context, name: string): Promise<readonly string[]> {
  try {
    return (await queueOf(context, name)).topics
  } catch (error) {
    if (error instanceof DmqError && error.code === 'UNKNOWN_GROUP') return []
    throw error
  }
}

/** Asks the coordinator of a queue; with `caller`, in that one's name. */
export async function askAbout<R extends Route>(
  context: Context,
  id: string,
  request: RestRequest<R>,
  caller?: Caller,
): Promise<AnswerOf<R>> {
  const unknown = { code: 'UNKNOWN_GROUP', what: `queue ${JSON.stringify(id)}` } as const
  return askCoordinator(context, { topic: GROUPS_TOPIC, id, unknown }, request, QUEUE_MS_MAX, caller)
}
