import { StoragePageQuery } from '../../../protocol/rest/schemas.ts'
import { pageOf } from '../../../storage-node/storage-status.ts'
import { clusterRight } from '../rights/needs.ts'
import { storageEndpoint } from '../storage-context.ts'

export const storagePartitions = storageEndpoint({
  name: 'partitions',
  method: 'GET',
  path: '/partitions',
  needs: clusterRight('DESCRIBE'),
  schema: { summary: 'The replicas on this node, a page at a time.', querystring: StoragePageQuery },
  handle: ({ broker: { image, brokerId }, logOf }, { query }) => pageOf(image, { brokerId, logOf }, query),
})
