import * as routes from '../../../shared/protocol/rest/routes.ts'
import { quorumView } from '../../insight/overview/quorum-view.ts'
import { metadataEndpoint } from '../context.ts'

export const handleDescribeNewcomer = metadataEndpoint(routes.describeNewcomer, context => {
  const { nodeId, clusterId, directoryUuid } = quorumView(context)
  return clusterId === null ? { nodeId, directoryUuid } : { nodeId }
})
