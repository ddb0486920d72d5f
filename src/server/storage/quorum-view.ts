import { callNode } from 'dmq-wire/rest/client/call'
import type { Clock } from '../../shared/io/clock.ts'
import { type ClusterKey, proverOf } from '../../shared/io/cluster-key.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import type { Service } from '../../shared/io/services.ts'
import type { QuorumView } from '../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'

const QUORUM_MS = 5_000

type Asking = {
  readonly http: HttpClient
  readonly key: ClusterKey
  readonly clock: Clock
  readonly nodes: readonly Pick<Service, 'id' | 'host' | 'port'>[]
}

/** Returns the quorum, as the controller at this address sees it. Null: it does not answer. */
export async function quorumAt(
  url: string | null,
  { http, key, clock, nodes }: Asking,
): Promise<QuorumView | null> {
  if (url === null) return null

  const node = { http, url, timeoutMs: QUORUM_MS, prove: proverOf(key, clock) }
  const view = await callNode(node, routes.describeQuorum).catch(() => null)
  if (view === null) return null

  // The quorum keeps no address of members that were there from the start.
  const voters = view.voters.map(voter => {
    const { host = '', port = 0 } = nodes.find(({ id }) => id === voter.id) ?? {}
    return { host, port, ...voter }
  })
  return { ...view, voters }
}
