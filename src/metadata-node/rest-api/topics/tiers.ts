import { messageOf } from 'dmq-wire/base/errors'
import { requestOf } from 'dmq-wire/rest/request'
import { Answer } from '../../../shared/http/answer.ts'
import { ownFolderIn, ownsBucket, tierRowOf } from '../../../shared/metadata/tier.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askStorage } from '../../node/storage-requests.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

/** A broker lists the objects of all partitions that it leads. */
const PREVIEW_MS = 600_000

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

export const handlePreviewClaim = metadataEndpoint(routes.previewClaim, async (context, { query }) => {
  const { image } = context.metadata
  const withObjects = image.tiers.all().filter(({ tier }) => tier.number > 0).length
  const total = { objects: 0, bytes: 0, uncountedPartitions: withObjects, faults: [] as string[] }
  const ask = (brokerId: number): Promise<unknown> =>
    askStorage(context, brokerId, requestOf(routes.countTierDeletions, { query }), PREVIEW_MS).then(
      ({ objects, bytes, partitions }) => {
        total.objects += objects
        total.bytes += bytes
        total.uncountedPartitions = Math.max(0, total.uncountedPartitions - partitions)
      },
      error => total.faults.push(`broker ${brokerId}: ${messageOf(error)}`),
    )
  await Promise.all(
    image.brokers().flatMap(({ brokerId }) => (image.isActive(brokerId) ? ask(brokerId) : [])),
  )
  return total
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
