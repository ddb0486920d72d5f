import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { noReplica } from './partition.ts'

export const handleShowDamage = storageEndpoint(
  routes.showDamage,
  async (context, { params: { name, id } }) => {
    const held = replicaOf(context, name, id)
    return { lost: await context.broker.lostRecords.find(held), ...context.broker.lostRecords.tierOf(held) }
  },
)

export const handleGiveUpDamage = storageEndpoint(
  routes.giveUpDamage,
  async (context, { params: { name, id } }) => {
    const held = replicaOf(context, name, id)
    return { lost: await context.broker.lostRecords.giveUp(held), ...context.broker.lostRecords.tierOf(held) }
  },
)

function replicaOf({ node, logOf }: StorageContext, topic: string, partition: number): LocalPartition {
  const topicId = node.image.topic(topic)?.id
  const held = topicId === undefined ? null : logOf(topicId, partition)
  if (held === null) throw noReplica(topic, partition)
  return held
}
