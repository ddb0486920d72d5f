import { counted } from 'dmq-wire/base/counted'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import { isAdopted, ownsBucket } from '../../../shared/metadata/tier.ts'
import { hasTiers, isTiered } from '../../../shared/metadata/tier-config.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'

/** Explains why a recovered or cloned cluster leaves objects in the bucket. `reports`: those of its brokers. */
export function keptObjects(image: Image, reports: readonly StorageHealth[]): Finding[] {
  const newer = reports.flatMap(report => report.newer ?? [])
  const sum = (figure: 'objects' | 'bytes'): number => newer.reduce((all, one) => all + one[figure], 0)
  const found: Finding[] = []
  if (!ownsBucket(image.cluster) && hasTiers(image))
    found.push(
      finding(
        'TIER_UNCLAIMED',
        'nothing is deleted in the bucket: the metadata was recovered or cloned, and another cluster may need the objects',
        {
          since: image.cluster.recoveredAt!,
          remedy: advice`only if no other cluster needs them, and never in a drill: ${dmq('tier claim --yes')}`,
        },
      ),
    )
  if (newer.length > 0)
    found.push(
      finding(
        'TIER_NEWER',
        `the bucket has records that this clone lacks: its original has uploaded ${counted(sum('objects'), 'object')} (${sizeText(sum('bytes'))}) after the snapshot`,
        {
          remedy: advice`in a drill, leave them: the original needs them. To serve them, clone fresh copies of the snapshots with --to-bucket-end. If the original is gone and nobody needs them: ${dmq('tier claim --delete-newer')}`,
        },
      ),
    )
  return found
}

/** `names`: the first partitions of `count`, such as `orders-3`. */
export function lostInBucket(names: readonly string[], count = names.length): Finding {
  return finding(
    'RECORDS_DAMAGED',
    `the bucket has lost records of ${someOf(names, count)}: consumers wait there, unless the leader has them on its disk`,
    {
      remedy: advice`put the objects back, for example from the versions of the bucket. Replicas that have the records upload them again by themselves. To see what is lost: ${dmq('topic damage', [names[0]!])}`,
    },
  )
}

export function tierFails(
  brokerId: number,
  { count, partitions, reason, since, lagBytes, localBytes, remoteBytes }: NonNullable<StorageHealth['tier']>,
): Finding {
  const sizes = `${sizeText(localBytes)} on its disk, ${sizeText(remoteBytes)} in the bucket, an upload lag of ${sizeText(lagBytes)}`
  return finding(
    'TIER_FAILS',
    `tiered storage of ${someOf(partitions, count)} fails on broker ${brokerId} (${sizes}): ${reason}`,
    {
      since: Math.round(since),
      remedy:
        'it is tried again by itself. While uploads fail, nothing leaves the disk, so watch its free space',
    },
  )
}

export function waitsForBucket({
  count,
  partitions,
  reason,
  since,
}: NonNullable<StorageHealth['waitsForBucket']>): Finding {
  return finding('TIER_WAITS', `no records are written or read in ${someOf(partitions, count)}: ${reason}`, {
    since: Math.round(since),
    remedy: 'the leader needs the bucket before it serves, and tries again by itself',
  })
}

export function outOfReach({
  count,
  partitions,
  reason,
  since,
}: NonNullable<StorageHealth['outOfReach']>): Finding {
  const what = `${counted(count, 'partition')} cannot be read from ${count === 1 ? 'its' : 'their'} start: only the bucket has the first records of ${someOf(partitions, count)}, and ${reason}`
  return finding('TIER_UNREADABLE', what, {
    since: Math.round(since),
    remedy: 'the records on the disks are served, and the broker tries again by itself',
  })
}

/** Null: the partition does not wait for that. */
export function whyNotAdopted(image: Image, { topic, partition }: TopicPartition): Finding | null {
  const row = image.tierOf(topic.id, partition.id)
  if (partition.leader === null || !isTiered(topic.config) || isAdopted(image.cluster, topic, row))
    return null
  return finding(
    'TIER_WAITS',
    `no records are written or read in ${topic.name}-${partition.id}: after the recovery, its leader must first compare its log with the bucket`,
    { remedy: advice`if this lasts, ${dmq('explain')} has the cause` },
  )
}

export function objectsStay(
  brokerId: number,
  { reason, since }: NonNullable<StorageHealth['undeleted']>,
): Finding {
  return finding('TIER_FAILS', `broker ${brokerId} cannot delete the objects of a deleted topic: ${reason}`, {
    since: Math.round(since),
    remedy: 'it is tried again by itself',
  })
}

function someOf(names: readonly string[], count: number): string {
  return `${names.join(', ')}${count > names.length ? ` and ${count - names.length} more` : ''}`
}
