import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { noReplica } from './partition.ts'

export const handleShowDamage = storageEndpoint(
  routes.showDamage,
  async (context, { params: { name, id } }) => {
    const hosted = replicaOf(context, name, id)
    return {
      lost: await context.broker.lostRecords.find(hosted),
      ...context.broker.lostRecords.tierOf(hosted),
    }
  },
)

export const handleGiveUpDamage = storageEndpoint(
  routes.giveUpDamage,
  async (context, { params: { name, id } }) => {
    const hosted = replicaOf(context, name, id)
    return {
      lost: await context.broker.lostRecords.giveUp(hosted),
      ...context.broker.lostRecords.tierOf(hosted),
    }
  },
)

function replicaOf({ node, logOf }: StorageContext, topic: string, partition: number): LocalPartition {
  const topicId = node.image.topic(topic)?.id
  const hosted = topicId === undefined ? null : logOf(topicId, partition)
  if (hosted === null) throw noReplica(topic, partition)
  return hosted
}
