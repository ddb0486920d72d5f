import { DmqError } from '../../../shared/base/errors.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { TOPICS_HAVE_TIERS } from '../../../shared/metadata/features.ts'
import { ownsBucket, tierRowOf } from '../../../shared/metadata/tier.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import { TIERED } from '../../../shared/metadata/topic-config.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askStorage } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

const CHECK_MS = 20_000

export const handleCommitTier = metadataEndpoint(routes.commitTier, async (context, call) => {
  const { brokerId, brokerEpoch, topicId, partition, leaderEpoch, from, tier } = call.body
  const commit = {
    topicId,
    partition,
    leaderEpoch,
    ...(from !== undefined && { from }),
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
  }))
  return new Answer(204)
})

export const handleDescribeTiers = metadataEndpoint(routes.describeTiers, ({ metadata: { image } }) => ({
  isClaimed: ownsBucket(image.cluster),
  deletedTopics: image.cluster.tiers?.deleted.length ?? 0,
  topics: image.topicNames.flatMap(name => {
    const { id, config } = image.topic(name)!
    if (!isTiered(config)) return []
    const sum = (figure: 'bytes' | 'records'): number =>
      image.tiers.ofTopic(id).reduce((all, { tier }) => all + tier[figure], 0)
    return { topic: name, remoteBytes: sum('bytes'), remoteRecords: sum('records') }
  }),
}))

/** Throws INVALID_CONFIG if this config switches tiered storage on, and a broker that runs cannot use the bucket of the others. */
export async function checkBuckets(
  context: Context,
  topic: string,
  config: Readonly<Record<string, string | null>>,
): Promise<void> {
  const { image } = context.metadata
  const switchesOn =
    config[TIERED]?.trim().toLowerCase() === 'true' && !isTiered(image.topic(topic)?.config ?? {})
  if (!switchesOn || image.cluster.features['metadata.version']! < TOPICS_HAVE_TIERS) return
  const active = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
  const checks = await Promise.all(
    active.map(async ({ brokerId }) => ({
      brokerId,
      ...(await askStorage(context, brokerId, requestOf(routes.checkBucket, {}), CHECK_MS)),
    })),
  )
  const hasBucket = checks.some(({ location }) => location !== null)
  const refuse = (why: string): never => {
    throw new DmqError('INVALID_CONFIG', `${topic} cannot have ${TIERED}=true: ${why}`, { hasBucket })
  }
  for (const { brokerId, fault, location } of checks) {
    if (fault !== null) refuse(`broker ${brokerId}: ${fault}`)
    if (location !== checks[0]!.location)
      refuse(
        `broker ${checks[0]!.brokerId} has the bucket ${checks[0]!.location}, and broker ${brokerId} has ${location}. Give all the same`,
      )
  }
}
