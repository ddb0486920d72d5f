import { keyed } from 'dmq-wire/rest/client/keyed-request'
import type { CreatedQueue, CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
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
