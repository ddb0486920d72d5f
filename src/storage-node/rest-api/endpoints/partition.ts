import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { partitionOf } from '../../node/storage-status.ts'
import { storageEndpoint } from '../context.ts'

export const handleStoragePartition = storageEndpoint(
  routes.storagePartition,
  ({ node, logOf }, { params: { name, id } }) => {
    const { image, brokerId } = node
    const partition = partitionOf(image, { brokerId, logOf }, name, id)
    if (partition !== null) return partition
    throw noReplica(name, id)
  },
)

export function noReplica(topic: string, partition: number): DmqError {
  return new DmqError(
    'UNKNOWN_PARTITION',
    `this storage node holds no replica of partition ${topic.slice(0, 300)}-${partition}`,
  )
}
