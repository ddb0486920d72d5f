import { type Decision, reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { isAdopted, type TierRow, tierRowOf } from '../tier.ts'
import { isTiered } from '../tier-config.ts'
import { staleEpoch, unknownBroker } from './register-broker.ts'

export type TierCommit = {
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  /** The first offset of the segment that it adds. Left out: it adds none. */
  readonly from?: number
  /** Set when the list is replaced by a longer one that was found in the bucket. */
  readonly isExtension?: true
  readonly tier: TierRow
}

/**
 * The leader of a partition replaces its tier row. Only from now on does an uploaded segment count. A deposed leader is refused, and
 * leaves an orphan in the bucket.
 */
export type CommitTierCommand = TierCommit & {
  readonly type: 'CommitTierCommand'
  readonly time: number
  readonly brokerId: number
  readonly brokerEpoch: number
}

export function decide(image: Image, command: CommitTierCommand): Decision {
  const { brokerId, brokerEpoch, topicId, partition, tier } = command
  const broker = image.broker(brokerId)
  if (broker === undefined) return unknownBroker(brokerId)
  if (broker.brokerEpoch !== brokerEpoch) return staleEpoch(broker, brokerEpoch)
  const topic = image.topicById(topicId)
  const row = topic?.rows[partition]
  if (topic === undefined || row === undefined || !isTiered(topic.config))
    return reject('UNKNOWN_TOPIC_ID', `no tiered topic with id ${topicId} has a partition ${partition}`)

  const name = `${topic.name}-${partition}`
  const { leader, leaderEpoch } = image.partition(row)
  if (leader !== brokerId || leaderEpoch !== command.leaderEpoch)
    return reject(
      'FENCED_LEADER_EPOCH',
      `broker ${leader} leads ${name} in epoch ${leaderEpoch}, not broker ${brokerId} in epoch ${command.leaderEpoch}`,
    )
  const before = image.tierOf(topicId, partition)
  if (tier.version !== before.version + 1)
    return reject(
      'INVALID_UPDATE_VERSION',
      `the tier of ${name} has version ${before.version}, which ${tier.version} does not follow`,
    )
  const fits =
    tier.start <= tier.end &&
    tier.recoveredAt === (image.cluster.recoveredAt ?? 0) &&
    (!isAdopted(image.cluster, topic, before) || continues(before, command))
  if (!fits) return reject('INVALID_REQUEST', `the new tier of ${name} does not continue the one before it`)
  return { changes: [{ kind: 'tierSet', row, tier: { topicId, partition, tier: tierRowOf(tier) } }] }
}

/** True if the list of segments gets no gap and no overlap. */
function continues(before: TierRow, { from, isExtension, tier }: TierCommit): boolean {
  if (tier.start < before.start) return false
  if (isExtension) return tier.end > before.end && tier.number >= before.number
  if (from === undefined)
    return tier.end === before.end && tier.number === before.number && tier.last?.key === before.last?.key
  const isNext = tier.number === before.number + 1 && tier.last?.number === tier.number
  return isNext && from === Math.max(before.end, tier.start) && from <= tier.end
}
