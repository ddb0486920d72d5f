import { isOutputOf, outputsWith } from '../../../shared/metadata/queue-outputs.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { QUEUE_OUTPUTS } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { unkeyedWriteOf } from '../write.ts'

/** The changes of one queue take turns, or the second would write over the first. */
export const handleRecordOutput = metadataEndpoint(routes.recordOutput, async (context, call) => {
  const { outputChanges, topics } = context.controller.duties
  const { name, topic } = call.body
  while (outputChanges.has(name)) await outputChanges.get(name)
  const log = context.metadata.image.topic(queueLogNameOf(name))
  if (log === undefined || isOutputOf(log.config, topic)) return {}
  const config = { [QUEUE_OUTPUTS]: outputsWith(log.config, topic) }
  const change = topics
    .updateConfig(log.name, config, unkeyedWriteOf(context, call))
    .finally(() => outputChanges.delete(name))
  outputChanges.set(name, change)
  await change
  return {}
})
