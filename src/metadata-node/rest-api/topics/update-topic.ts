import { DmqError } from 'dmq-wire/base/errors'
import { TextParts } from '../../../shared/http/answer.ts'
import { checkConfig } from '../../../shared/metadata/commands/update-topic-config.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { FEATURES } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { TIERED } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { minIsrNotesOf } from '../../controller/moves/replica-moves.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { checkScheduleTarget } from './becomes-schedule.ts'
import { checkBuckets } from './bucket.ts'
import { configsAtPromotion } from './promotion.ts'
import { topicText } from './texts.ts'

export const handleUpdateTopic = metadataEndpoint(routes.updateTopic, async (context, call) => {
  const { name } = call.params
  const { config, replicationFactor, validateOnly = false } = call.body
  const write = writeOf(context, call)
  const { topics, moves } = context.controller.duties

  if (config !== undefined && replicationFactor !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      'config and replicationFactor are two changes: send them one by one',
    )
  if (validateOnly && config === undefined)
    throw new DmqError('INVALID_REQUEST', 'validateOnly is for configs; `dmq plan` shows what moves would do')

  if (config !== undefined && TIERED in config)
    await checkBuckets(context, name, configOf(config), validateOnly)
  const access = context.security.accessOf(call.caller)
  if (config !== undefined) {
    const update = checkScheduleTarget(access, context.metadata.image, name, configOf(config))
    const ofPromotion = await configsAtPromotion(context, name, update)
    await topics.updateConfig(name, { ...update, ...ofPromotion }, validateOnly ? null : write)
  }
  if (replicationFactor === undefined) return new TextParts(topicText(access, context.metadata.image, name))

  const notes = resizeNotes(context.metadata.image, name, replicationFactor)
  await moves.setReplicationFactor(name, replicationFactor, write)
  return new TextParts(topicText(access, context.metadata.image, name, notes))
})

function resizeNotes(image: Image, topic: string, replicas: number): string[] {
  const rows = image.topic(topic)?.rows ?? []
  return minIsrNotesOf(
    image,
    Array.from(rows, (_, partition) => ({ topic, partition, replicas })),
  )()
}

/** Refuses impossible configs before they get to the log. */
export function configOf(
  config: Readonly<Record<string, string | number | boolean | null>>,
): Record<string, string | null> {
  const update = configTexts(config)
  const checked = checkConfig(FEATURES['metadata.version'].max, {}, update, Number.MAX_SAFE_INTEGER)
  if ('rejected' in checked) throw new DmqError(checked.rejected, checked.message, checked.details)
  return update
}
