import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ServerView } from '../../../shared/protocol/rest/server-schemas.ts'
import { leaderView } from '../quorum-read.ts'

/** Returns why the cluster cannot do without the server of a broker. */
export async function obstaclesToStop(
  client: RestClient,
  brokerId: number,
  timeoutMs: number,
): Promise<string[]> {
  await leaderView(client, timeoutMs)
  const servers = await serversAt(client)
  const server = servers.find(({ brokerIds }) => brokerIds.includes(brokerId))
  if (server === undefined) throw new RequestFailed('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
  return server.obstacles.map(({ what }) => what)
}

/** Returns which servers are down or behind, except that of broker `first`. That one need not have registered: it may never have started. */
export async function obstaclesToRoll(
  client: RestClient,
  first: number | null,
  timeoutMs: number,
): Promise<string[]> {
  await leaderView(client, timeoutMs)
  const servers = await serversAt(client)
  return servers
    .filter(({ state, brokerIds }) => state !== 'UP' && !brokerIds.some(id => id === first))
    .filter(({ brokerIds, metadataNodeId }) => brokerIds.length > 0 || metadataNodeId! + 100 !== first)
    .map(({ name, state, trouble }) => `the server of ${name} is ${state.toLowerCase()} (${trouble})`)
}

async function serversAt(client: RestClient): Promise<readonly ServerView[]> {
  // A controller that has just been cut off must not say yes.
  return (await client.call(routes.listServers, { query: { consistency: 'linearizable' } })).servers
}
