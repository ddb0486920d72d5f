import { onTopic } from 'dmq-wire/security/acl'
import { TextParts } from '../../../shared/http/answer.ts'
import { knownTopics } from '../../../shared/metadata/known-topics.ts'
import { sortedPosition } from '../../../shared/metadata/table/sorted-names.ts'
import { thinTopics, topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import { describeTopicRow } from '../../../shared/protocol/rest/metadata-json.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleTopicRow } from '../../../shared/rest/rights/visible.ts'
import { awaitFreshness, metadataEndpoint, notModified } from '../context.ts'
import { topicText, unknownTopic } from './texts.ts'

const LIMIT = 1_000

export const handleListTopics = metadataEndpoint(routes.listTopics, async (context, call) => {
  const { query } = call
  await awaitFreshness(context, query)
  const known = notModified(context, call)
  if (known !== null) return known

  const { image } = context.metadata
  const access = context.security.accessOf(call.caller)
  const all = knownTopics(access, image)
  const start = query.after === undefined ? 0 : sortedPosition(all, `${query.after}\0`)
  const names = all.slice(start, start + (query.limit ?? LIMIT))
  const more = start + names.length < all.length
  return {
    version: image.version,
    topics: names.map(name => visibleTopicRow(access, describeTopicRow(image, image.topic(name)!))),
    ...(more ? { next: names.at(-1) } : {}),
  }
})

export const handleListThinTopics = metadataEndpoint(routes.listThinTopics, async (context, call) => {
  await awaitFreshness(context, { consistency: 'linearizable' })
  const { image } = context.metadata
  const access = context.security.accessOf(call.caller)
  return {
    replicationFactor: topicDefaults(image).replicationFactor,
    topics: thinTopics(image)
      .filter(({ name }) => access.sees(onTopic('DESCRIBE', name)))
      .map(({ name, replicationFactor }) => ({ topicName: name, replicationFactor })),
  }
})

export const handleDescribeTopic = metadataEndpoint(routes.describeTopic, async (context, call) => {
  await awaitFreshness(context, call.query)
  const { image } = context.metadata
  const { name } = call.params
  if (image.topic(name) === undefined) throw unknownTopic(name)
  return (
    notModified(context, call) ??
    new TextParts(topicText(context.security.accessOf(call.caller), image, name))
  )
})
