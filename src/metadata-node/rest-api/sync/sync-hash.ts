import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'

export const handleSyncHash = metadataEndpoint(routes.syncHash, async (context, { query }) => {
  const { version, timeoutMs } = query
  await awaitFreshness(context, { minVersion: version, ...(timeoutMs === undefined ? {} : { timeoutMs }) })
  return { nodeId: context.nodeId, version, stateHash: context.metadata.hashes.at(version) }
})
