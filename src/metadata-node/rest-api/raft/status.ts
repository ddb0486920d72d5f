import * as routes from '../../../shared/protocol/rest/routes.ts'
import { quorumView } from '../../insight/overview/quorum-view.ts'
import { metadataEndpoint } from '../context.ts'

export const handleDescribeQuorum = metadataEndpoint(routes.describeQuorum, quorumView)
