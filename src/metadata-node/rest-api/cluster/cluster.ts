import { TextParts } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { brokerViews } from '../../insight/overview/broker-view.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { topicsText } from '../topics/texts.ts'

export const handleDescribeCluster = metadataEndpoint(
  routes.describeCluster,
  async (context, { query, caller }) => {
    await awaitFreshness(context, query)
    return new TextParts(
      topicsText(context.security.accessOf(caller), context.metadata.image, headOf(context)),
    )
  },
)

export const handleSummarizeCluster = metadataEndpoint(
  routes.summarizeCluster,
  async (context, { query }) => {
    await awaitFreshness(context, query)

    const { image } = context.metadata
    const { offline: leaderless, underReplicated } = image.partitionHealth()
    const { begun, waiting } = image.moves
    const partitions = {
      total: image.partitionCount,
      leaderless,
      underReplicated,
      moving: begun.size,
      waitingToMove: waiting.size,
    }
    return { ...headOf(context), topics: image.topicCount, partitions }
  },
)

function headOf(context: Context) {
  return {
    version: context.metadata.image.version,
    clusterId: context.consensus.status().clusterId,
    controllerId: context.consensus.leadership.leader,
    brokers: brokerViews(context),
  }
}
