import type { KeptLogList } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { PartitionLog } from '../../records/partition-log.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'

export const handleListKeptLogs = storageEndpoint(routes.listKeptLogs, context => ({
  logs: Array.from(context.broker.keptLogs.all, log => viewOf(context, log)),
}))

export const handleDeleteKeptLogs = storageEndpoint(routes.deleteKeptLogs, async context => {
  const kept = context.broker.keptLogs
  const logs = Array.from(kept.all, log => viewOf(context, log))
  await kept.deleteAll()
  return { logs }
})

function viewOf({ node }: StorageContext, log: PartitionLog): KeptLogList['logs'][number] {
  const { topicId, partition, start: startOffset, end: endOffset, bytes } = log
  const topic = node.image.topicById(topicId)?.name ?? null
  return { topicId, topic, partition, startOffset, endOffset, bytes }
}
