import { counted } from '../../../shared/base/counted.ts'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { ownsBucket } from '../../../shared/metadata/tier.ts'
import { hasTiers } from '../../../shared/metadata/tier-config.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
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
          remedy: 'if no other cluster needs them: dmq tier claim --yes',
        },
      ),
    )
  if (newer.length > 0)
    found.push(
      finding(
        'TIER_NEWER',
        `the bucket has records that this clone lacks: its original has uploaded ${counted(sum('objects'), 'object')} (${sizeText(sum('bytes'))}) after the snapshot`,
        {
          remedy:
            'to serve them, clone the snapshot again with --to-bucket-end. To delete them: dmq tier claim --yes --delete-newer',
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
      remedy: `put the objects back, for example from the versions of the bucket. Replicas that have the records upload them again by themselves. To see what is lost: dmq topic damage ${names[0]}`,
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
