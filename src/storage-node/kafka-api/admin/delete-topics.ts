import { requestOf } from 'dmq-wire/rest/request'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import { deleteTopics } from '../../../shared/protocol/kafka/apis/delete-topics.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler } from '../handler.ts'
import { type Guard, refusalOf, split } from '../rights.ts'
import { change, isRepeated, REPEATED, refusal } from './controller-change.ts'

const DELETES_BY_ID_FROM = 6

type Named = { readonly name: string | null; readonly topicId: string }

/** Each topic needs DELETE. The name of one that is given by its id is told only to a caller that may describe it. */
const guard: Guard<typeof deleteTopics> = async (request, { access, image, handle }) => {
  if (access.isGranted(onCluster('DELETE'))) return handle(request)
  const given = [...request.topicNames.map(name => ({ name, topicId: NO_UUID })), ...request.topics]
  const nameOf = ({ name, topicId }: (typeof given)[number]): string | undefined =>
    name ?? image.topicById(topicId)?.name
  const isShown = (name: string): boolean => access.sees(onTopic('DESCRIBE', name))
  // Who may know of a topic hears that there is none.
  const isMissing = (name: string): boolean =>
    image.topic(name) === undefined && isShown(name) && !access.sees(onTopic('DELETE', name))
  const missing = given.filter(({ name }) => name !== null && isMissing(name))
  const { allowed, denied } = split(
    access,
    given.filter(({ name }) => name === null || !isMissing(name)),
    topic => (nameOf(topic) === undefined ? null : onTopic('DELETE', nameOf(topic)!)),
  )
  const answer = await handle({
    ...request,
    topics: allowed,
    topicNames: allowed.flatMap(({ name }) => name ?? []),
  })
  const forbidden = denied.map(({ item }) => {
    const name = isShown(nameOf(item)!) ? nameOf(item)! : item.name
    return { name, topicId: item.topicId, ...refusalOf(onTopic('DELETE', name ?? item.topicId)) }
  })
  const unknown = missing.map(topic => ({
    ...topic,
    ...refusal('UNKNOWN_TOPIC_OR_PARTITION', 'there is no such topic'),
  }))
  return { ...answer, responses: [...answer.responses, ...forbidden, ...unknown] }
}

export const handleDeleteTopics = handler(deleteTopics, guard, async (context, request, { version }) => {
  const { image } = context.broker.clusterView
  const given =
    version < DELETES_BY_ID_FROM
      ? request.topicNames.map(name => ({ name, topicId: NO_UUID }))
      : request.topics
  const nameOf = ({ name, topicId }: Named): string | null => name ?? image.topicById(topicId)?.name ?? null
  const isTwice = isRepeated(given, topic => nameOf(topic) ?? topic.topicId)

  const responses = given.map(async topic => {
    const name = nameOf(topic)
    if ((topic.name === null) === (topic.topicId === NO_UUID))
      return {
        ...topic,
        ...refusal('INVALID_REQUEST', 'a topic is given by its name or by its id, and by one of them alone'),
      }
    if (isTwice(topic)) return { ...topic, ...REPEATED }
    if (name === null)
      return { ...topic, ...refusal('UNKNOWN_TOPIC_ID', `no topic has the id ${topic.topicId}`) }
    if (topicNameFault(name) !== null)
      return { ...topic, ...refusal('UNKNOWN_TOPIC_OR_PARTITION', 'no topic has such a name') }

    const topicId = image.topic(name)?.id ?? NO_UUID
    return {
      name,
      topicId,
      ...(await change(context, requestOf(routes.deleteTopic, { params: { name } }), request.timeoutMs)),
    }
  })
  return { throttleTimeMs: 0, responses: await Promise.all(responses) }
})
