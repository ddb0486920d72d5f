import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageEndpoint } from '../context.ts'

export const handleLogEnds = storageEndpoint(routes.logEnds, ({ node, logOf }, { body }) => {
  const logs = body.partitions.flatMap(place => {
    const topicId = node.image.topic(place.topic)?.id
    const held = topicId === undefined ? null : logOf(topicId, place.partition)
    return held === null ? [] : [{ ...place, end: held.end, epoch: held.lastEpoch }]
  })
  return { logs }
})
