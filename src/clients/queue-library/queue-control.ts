import { keyed } from '../../shared/protocol/rest/client/keyed-request.ts'
import type { CreatedQueue, CreateQueueBody } from '../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Nodes } from './nodes.ts'
import type { Shared } from './queue.ts'

/** The controller makes these changes, and waits for the storage nodes. */
export const CHANGE_MS = 35_000

export async function setPaused(shared: Shared, groupId: string, isPaused: boolean): Promise<void> {
  shared.requireOpen('send')
  const route = isPaused ? routes.pauseQueueAtStorage : routes.resumeQueueAtStorage
  const request = keyed(requestOf(route, { params: { groupId } }))
  await shared.nodes.retry(ask => ask(request), CHANGE_MS)
}

export async function createQueue(nodes: Nodes, body: CreateQueueBody): Promise<CreatedQueue> {
  // A broker may be fenced for a moment. A replication factor that the cluster cannot have is told at once.
  const passingCode = body.replicationFactor === undefined ? 'NOT_ENOUGH_BROKERS' : undefined
  const request = requestOf(routes.createQueueAtStorage, { body })
  return (await nodes.retry(ask => ask(request), CHANGE_MS, undefined, passingCode)).body
}
