import * as routes from '../../../shared/protocol/rest/routes.ts'
import { quorumOverview } from '../../insight/overview/quorum-view.ts'
import { metadataEndpoint } from '../context.ts'

export const handleShowQuorum = metadataEndpoint(routes.showQuorum, quorumOverview)
