import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { requestOf } from 'dmq-wire/rest/request'
import { type ClusterKey, proverOf } from '../../shared/io/cluster-key.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import type { QuorumView } from '../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { askController } from './controller-read.ts'

const STATUS = requestOf(routes.describeQuorum)
const POLL_MS = 300
/** Silence after which a member counts as gone. Members answer heartbeats, ten times a second unless it is set otherwise. */
export const SILENT_MS = 3_000

/** Returns a client that proves the cluster key with every request. Null: the command has a login instead. */
export function proving(client: RestClient, key: ClusterKey | null): RestClient {
  return key === null ? client : client.with({ prove: proverOf(key, nodeClock) })
}

/**
 * Returns the controller's view of the quorum. From then on the controller is asked first, and all voters after the
 * nodes that the user named: the next controller may be one that the user did not name.
 */
export async function leaderView(client: RestClient, timeoutMs: number): Promise<QuorumView> {
  const until = performance.now() + timeoutMs
  let view: QuorumView | null
  // The controller may lose its leadership before it answers.
  do view = await askController(client, STATUS, until - performance.now())
  while (view !== null && view.role !== 'LEADER')
  if (view === null) {
    // Throws what the nodes say: that they know no controller, or nothing.
    await client.exchange(requestOf(routes.describeController), 0)
    throw new RequestFailed('NO_CONTROLLER', 'no node says that it is the controller')
  }

  client.alsoAsk(addressesOf(view, client.urls[0]!))
  return ofAnyRelease(view)
}

/** Nodes of the first releases know no learners. */
function ofAnyRelease(view: QuorumView): QuorumView {
  return { ...view, learners: view.learners ?? [] }
}

/** Returns the addresses of the voters, as the log has them. */
function addressesOf({ voters }: QuorumView, controller: string): string[] {
  const scheme = controller.startsWith('https:') ? 'https' : 'http'
  return voters.flatMap(({ host, port }) => {
    if (host === undefined || port === undefined) return []
    return [`${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`]
  })
}

/** Returns what is known without a controller: the view of the node with the most committed entries. Null: no node answers. */
export async function lastKnown(client: RestClient): Promise<QuorumView | null> {
  const views: QuorumView[] = []
  for (const url of client.urls) {
    const view = await client.askOne(url, STATUS)
    if (view !== null) views.push(ofAnyRelease(view))
  }
  return views.reduce<QuorumView | null>(
    (best, view) => (best === null || view.commitIndex > best.commitIndex ? view : best),
    null,
  )
}

export function noControllerText({ nodeId }: QuorumView): string {
  return (
    `no controller answers: this is what metadata node ${nodeId} has in its log and knows of itself; it hears of no other ` +
    'how far it is, or whether it is there'
  )
}

export function pause(): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, POLL_MS))
}
