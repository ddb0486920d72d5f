import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { SERVED_FROM } from '../../../shared/metadata/features.ts'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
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

/** Throws if a server that is restarted with this release would serve nothing. No wait would change that. */
export async function requireRollingLevel(client: RestClient): Promise<void> {
  const { features } = await client.call(routes.describeFeatures, { query: { consistency: 'linearizable' } })
  const { finalized, supported } = features.find(({ feature }) => feature === 'metadata.version')!
  if (finalized >= SERVED_FROM) return
  const remedy =
    supported.max >= SERVED_FROM
      ? 'First run: dmq features upgrade'
      : 'Stop all nodes, start them with this release, and run: dmq features upgrade'
  throw new RequestFailed(
    'INVALID_REQUEST',
    `a rolling upgrade needs metadata.version ${SERVED_FROM}, and the cluster has ${finalized}. ${remedy}`,
  )
}
