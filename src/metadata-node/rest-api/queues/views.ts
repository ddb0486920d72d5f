import type { ShareGroupFacts } from 'dmq-wire/rest/queue-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { type RestRequest, requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { onGroup } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { requireSupport, SERVED_FROM } from '../../../shared/metadata/features.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { groupsAwaitingMigration, whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleQueueRow } from '../../../shared/rest/rights/visible.ts'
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
  const awaitingMigration = groupsAwaitingMigration(context.metadata.image).filter(name =>
    access.sees(onGroup('DESCRIBE', name)),
  )
  return {
    queues: queues.sort((a, b) => (a.name < b.name ? -1 : 1)),
    silent,
    ...(awaitingMigration.length > 0 && { awaitingMigration }),
  }
})

/** `caller`: only what it may see is returned. Throws UNKNOWN_GROUP. */
export function queueOf(context: Context, groupId: string, caller?: Caller): Promise<QueueView> {
  return askAbout(context, groupId, requestOf(routes.describeQueueAtStorage, { params: { groupId } }), caller)
}

/** Resolves with what the storage nodes know of the share group with this name, also if there is none. */
export function shareGroupFactsOf(context: Context, groupId: string): Promise<ShareGroupFacts> {
  const { image } = context.metadata
  if (image.topic(GROUPS_TOPIC) === undefined)
    return Promise.resolve({ topics: [], members: [], hasShareConsumers: false, hasOwnJobs: false })
  return askAbout(context, groupId, requestOf(routes.surveyShareGroup, { params: { groupId } }))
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

/** Throws unless there is a queue with this name, which can be changed now. */
export function requireQueue({ metadata: { image } }: Context, name: string): void {
  const fault = whyNoQueue(image, name)
  if (fault !== null) throw fault
}
