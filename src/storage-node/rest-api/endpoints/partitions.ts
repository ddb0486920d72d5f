import * as routes from '../../../shared/protocol/rest/routes.ts'
import { pageOf } from '../../node/storage-status.ts'
import { storageEndpoint } from '../context.ts'

export const handleStoragePartitions = storageEndpoint(
  routes.storagePartitions,
  ({ node: { image, brokerId }, logOf }, { query }) => pageOf(image, { brokerId, logOf }, query),
)
