import { deleteTopics } from '../../../protocol/kafka/apis/delete-topics.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../protocol/kafka/fields.ts'
import { handler } from '../handler.ts'
import { change, isRepeated, REPEATED } from './controller-change.ts'

const DELETES_BY_ID_FROM = 6

export const handleDeleteTopics = handler(deleteTopics, async (context, request, { version }) => {
  const { image } = context.broker.place
  const wanted =
    version < DELETES_BY_ID_FROM
      ? request.topicNames.map(name => ({ name, topicId: NO_UUID }))
      : request.topics.map(({ name, topicId }) => ({
          name: topicId === NO_UUID ? name : (image.topicById(topicId)?.name ?? null),
          topicId,
        }))

  const isTwice = isRepeated(wanted, ({ name, topicId }) => name ?? topicId)
  const responses = wanted.map(async topic => {
    if (isTwice(topic)) return { ...topic, ...REPEATED }
    const { name } = topic
    if (name === null) return { ...topic, errorCode: KAFKA_ERRORS.UNKNOWN_TOPIC_ID, errorMessage: null }
    const path = `/topics/${encodeURIComponent(name)}`
    return { ...topic, ...(await change(context, { method: 'DELETE', path })) }
  })

  return { throttleTimeMs: 0, responses: await Promise.all(responses) }
})
