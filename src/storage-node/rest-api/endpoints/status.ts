import { TextParts } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { pageOf, statusText } from '../../node/storage-status.ts'
import { storageEndpoint } from '../context.ts'

export const handleStorageStatus = storageEndpoint(routes.storageStatus, ({ node, logOf }, { query }) => {
  const { brokerId, image } = node
  const summary = node.summary()
  if (query.partitions === false) return summary

  const hosted = { brokerId, logOf }
  const isPaged = query.limit !== undefined || query.after !== undefined
  return isPaged
    ? { ...summary, ...pageOf(image, hosted, query) }
    : new TextParts(statusText(summary, image, hosted))
})
