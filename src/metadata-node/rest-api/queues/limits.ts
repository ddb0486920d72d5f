import { DmqError } from 'dmq-wire/base/errors'
import { groupIn } from 'dmq-wire/rest/named-path'
import { queueLimitFault, queueLimitIn } from '../../../shared/metadata/queue-limits.ts'
import { DIRECT, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { changeQueueConfig } from './group-config.ts'
import { planLimits } from './queue-plan.ts'
import { requireQueue, shareGroupFactsOf } from './views.ts'

export const handleLimitQueue = metadataEndpoint(routes.limitQueue, async (context, call) => {
  const name = groupIn(call)
  requireQueue(context, name)
  const config = planLimits(context.metadata.image, name, call.body)
  await changeQueueConfig(context, name, config, writeOf(context, { ...call, query: {} }))
  return { isPinned: shareRulesOf(context.metadata.image.cluster, name).areLimitsPinned }
})

/**
 * Throws if a share group reads this topic, and has a limit that does not fit so many partitions. Only the
 * coordinators know which topic such a group reads.
 */
export async function requireNoLimitedQueue(
  context: Context,
  topic: string,
  partitions: number,
): Promise<void> {
  const { image } = context.metadata
  const limited = (image.cluster.ownConfigs ?? []).filter(
    ({ kind, config }) => kind === 'group' && queueLimitIn(config) !== null && config[DIRECT] !== 'true',
  )
  for (const { name, config } of limited) {
    const fault = queueLimitFault(image, { name, config }, topic, partitions)
    if (fault !== null && (await shareGroupFactsOf(context, name)).topics.includes(topic))
      throw new DmqError('INVALID_PARTITIONS', fault)
  }
}
