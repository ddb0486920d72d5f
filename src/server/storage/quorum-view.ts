import type { Clock } from '../../io/clock.ts'
import { authorize, type ClusterKey } from '../../io/cluster-key.ts'
import type { HttpClient } from '../../io/http-client.ts'
import type { Service } from '../../io/services.ts'
import type { QuorumView } from '../../protocol/rest/raft-schemas.ts'

const QUORUM_MS = 5_000

type Asking = {
  readonly http: HttpClient
  readonly key: ClusterKey
  readonly clock: Clock
  readonly nodes: readonly Service[]
}

/** Returns the quorum, as the controller at this address sees it. Null: it does not answer. */
export async function quorumAt(
  url: string | null,
  { http, key, clock, nodes }: Asking,
): Promise<QuorumView | null> {
  if (url === null) return null

  const request = { method: 'GET', path: '/api/v1/raft/status' } as const
  const headers = { authorization: authorize(key, clock.epoch(), { ...request, body: '' }) }
  const answer = await http
    .send({ method: request.method, url: `${url}${request.path}`, headers, timeoutMs: QUORUM_MS })
    .catch(() => null)
  if (answer?.status !== 200) return null

  const view = answer.body as QuorumView
  // The quorum keeps no address of members that were there from the start.
  const voters = view.voters.map(voter => {
    const { host = '', port = 0 } = nodes.find(({ id }) => id === voter.id) ?? {}
    return { host, port, ...voter }
  })
  return { ...view, voters }
}
