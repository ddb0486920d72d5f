import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageEndpoint } from '../context.ts'

export const handleLogEnds = storageEndpoint(routes.logEnds, ({ node, logOf, broker }, { body }) => {
  const logs = body.partitions.flatMap(place => {
    const topicId = node.image.topic(place.topic)?.id
    const hosted = topicId === undefined ? null : logOf(topicId, place.partition)
    return hosted === null ? [] : [{ ...place, end: hosted.end, epoch: hosted.lastEpoch }]
  })
  return { logs, traces: broker.tracesOf(body.partitions) }
})

export const handleSearchBucket = storageEndpoint(routes.searchBucket, ({ node, broker }, { body }) => {
  for (const { topic, partition, end } of body.partitions) {
    const topicId = node.image.topic(topic)?.id
    if (topicId !== undefined) broker.tiers.searchBucket({ topicId, partition }, end)
  }
  return new Answer(204)
})
