import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageEndpoint } from '../context.ts'

export const handleCheckBucket = storageEndpoint(routes.checkBucket, context =>
  context.broker.tiers.checkBucket(),
)

export const handleCountDeletions = storageEndpoint(routes.countTierDeletions, ({ broker }, { query }) =>
  broker.tiers.countDeletions({ deletesNewer: query.deleteNewer === true }),
)
