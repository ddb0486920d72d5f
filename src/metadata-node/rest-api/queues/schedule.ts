import { DmqError } from '../../../shared/base/errors.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askStorage } from '../../node/storage-requests.ts'
import { metadataEndpoint } from '../context.ts'
import { unknownTopic } from '../topics/texts.ts'
import { QUEUE_MS_MAX } from './views.ts'

export const handleShowSchedule = metadataEndpoint(routes.relayedShowSchedule, (context, call) => {
  const { params, query, caller } = call
  const { image } = context.metadata
  const topic = image.topic(params.topic)
  if (topic === undefined) throw unknownTopic(params.topic)
  const { leader } = image.partition(topic.rows[0]!)
  if (leader === null) throw new DmqError('LEADER_NOT_AVAILABLE', `${topic.name}-0 has no leader now`)
  return askStorage(context, leader, requestOf(routes.showSchedule, { params, query }), QUEUE_MS_MAX, caller)
})
