import { DmqError } from '../../../shared/base/errors.ts'
import { requireSupport, SERVED_FROM } from '../../../shared/metadata/features.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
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
  requireSupport(context.metadata.image.cluster, SERVED_FROM, 'queues need')
  const { answers, silent } = await askAll(context, requestOf(routes.listCoordinatedQueues))
  const access = context.security.accessOf(caller)
  const queues = answers
    .flatMap(({ queues }) => queues)
    .filter(({ name }) => access.sees(onGroup('DESCRIBE', name)))
    .map(row => visibleQueueRow(access, row))
  return { queues: queues.sort((a, b) => (a.name < b.name ? -1 : 1)), silent }
})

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
