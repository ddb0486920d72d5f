import { Answer } from '../../../shared/http/answer.ts'
import { ownFolderIn, ownsBucket, tierRowOf } from '../../../shared/metadata/tier.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleCommitTier = metadataEndpoint(routes.commitTier, async (context, call) => {
  const { brokerId, brokerEpoch, topicId, partition, leaderEpoch, from, isExtension, tier } = call.body
  const commit = {
    topicId,
    partition,
    leaderEpoch,
    ...(from !== undefined && { from }),
    ...(isExtension && { isExtension }),
    tier: tierRowOf(tier),
  }
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'CommitTierCommand',
    brokerId,
    brokerEpoch,
    ...commit,
  }))
  return new Answer(204)
})

export const handleNoteTierSwept = metadataEndpoint(routes.noteTierSwept, async (context, call) => {
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeTiersCommand',
    sweptTopicId: call.body.topicId,
  }))
  return new Answer(204)
})

export const handleClaimTiers = metadataEndpoint(routes.claimTiers, async (context, call) => {
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'ChangeTiersCommand',
    claims: true,
    ...(call.query.deleteNewer === true && { deletesNewer: true }),
  }))
  return new Answer(204)
})

export const handleDescribeTiers = metadataEndpoint(
  routes.describeTiers,
  ({ consensus, metadata: { image } }) => ({
    isClaimed: ownsBucket(image.cluster),
    location: image.cluster.tiers?.location ?? null,
    folder: ownFolderIn(image.cluster, consensus.configuration!.clusterId),
    keepsNewer: image.cluster.tiers?.clone?.keepsNewer ?? false,
    deletedTopics: image.cluster.tiers?.deleted.length ?? 0,
    topics: image.topicNames.flatMap(name => {
      const { id, config } = image.topic(name)!
      if (!isTiered(config)) return []
      const sum = (figure: 'bytes' | 'records'): number =>
        image.tiers.ofTopic(id).reduce((all, { tier }) => all + tier[figure], 0)
      return { topic: name, remoteBytes: sum('bytes'), remoteRecords: sum('records') }
    }),
  }),
)
