import { DmqError } from '../../../shared/base/errors.ts'
import { queueLimitFault, queueLimitIn } from '../../../shared/metadata/queue-limits.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { groupIn } from '../../../shared/protocol/rest/named-path.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { changeQueueConfig } from './group-config.ts'
import { planLimits } from './queue-plan.ts'
import { queueOf, topicsOf } from './views.ts'

export const handleLimitQueue = metadataEndpoint(routes.limitQueue, async (context, call) => {
  const name = groupIn(call)
  const queue = await queueOf(context, name)
  const config = planLimits(context.metadata.image, queue, call.body)
  await changeQueueConfig(context, name, config, writeOf(context, { ...call, query: {} }))
  return { isPinned: shareRulesOf(context.metadata.image.cluster, name).areLimitsPinned }
})

/**
 * Throws if a queue with another name takes its jobs from this topic, and has a limit that does not fit so many partitions. Only the
 * coordinators know which topic such a queue reads.
 */
export async function requireNoLimitedQueue(
  context: Context,
  topic: string,
  partitions: number,
): Promise<void> {
  const { image } = context.metadata
  const limited = (image.cluster.ownConfigs ?? []).filter(
    ({ kind, name, config }) =>
      kind === 'group' && queueLimitIn(config) !== null && image.topic(name) === undefined,
  )
  for (const { name, config } of limited) {
    const fault = queueLimitFault(image, { name, config }, topic, partitions)
    if (fault !== null && (await topicsOf(context, name)).includes(topic))
      throw new DmqError('INVALID_PARTITIONS', fault)
  }
}
