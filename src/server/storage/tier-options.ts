import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { FatalError } from 'dmq-wire/base/errors'
import { parseBucket } from '../../shared/base/bucket-address.ts'
import type { AsyncDisk } from '../../shared/io/async-disk.ts'
import type { ObjectStore } from '../../shared/io/bucket.ts'
import { FolderBucket } from '../../shared/io/folder-bucket.ts'
import type { TierEvents } from '../../storage-node/broker/tiers/tier-parts.ts'
import type { LogOwner } from '../../storage-node/records/records-parts.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from '../options/options.ts'
import type { TopicNames } from './storage-records.ts'
import { ThreadedBucket } from './threaded-bucket.ts'

const SILENCE_MS = 10_000

/** Null: the options name none. Throws {@link FatalError}. */
export function bucketOf(
  { tierBucket, tierEndpoint, tierDir, timeoutFactor }: Options,
  disk: AsyncDisk,
): ObjectStore | null {
  if (tierBucket !== null && tierDir !== null)
    throw new FatalError('--tier-bucket and --tier-dir are both set; expected one of them')
  if (tierDir !== null) return new FolderBucket(disk, tierDir)
  if (tierBucket === null) return null
  const address = parseBucket(tierBucket)
  if (address === null)
    throw new FatalError(
      `--tier-bucket is ${JSON.stringify(tierBucket)}; expected s3://BUCKET or s3://BUCKET/PREFIX`,
    )
  return new ThreadedBucket({
    ...address,
    endpoint: tierEndpoint ?? undefined,
    timeoutMs: SILENCE_MS * timeoutFactor!,
  })
}

export function tierLogger(log: Log, nameOf: TopicNames): TierEvents {
  const partitionOf = ({ topicId, partition }: LogOwner): string =>
    `${nameOf(topicId) ?? topicId}-${partition}`
  return {
    failed: event =>
      log(
        'warn',
        'tier.failed',
        `${partitionOf(event)}: tiered storage cannot go on: ${event.reason}`,
        event,
      ),
    sweepFailed: event => {
      const what =
        event.topicId === undefined
          ? 'cannot search the bucket for objects of unknown topics'
          : `cannot delete all objects of the deleted topic ${event.topicId}`
      log('warn', 'tier.failed', `${what}: ${event.reason}. It is tried again. See: dmq explain`, event)
    },
    lost: event => {
      const name = partitionOf(event)
      log(
        'error',
        'tier.lost',
        `${name}: offsets ${event.from} to ${event.to - 1} cannot be read from the bucket: ${event.reason}. Replicas that have them upload them again. See: ${commandLine('topic damage', [name])}`,
        event,
      )
    },
    resumed: event =>
      log(
        'info',
        'tier.resumed',
        `${partitionOf(event)}: this replica begins at offset ${event.end}, where the bucket ends`,
        event,
      ),
    replaced: event =>
      log(
        'warn',
        'tier.replaced',
        `${partitionOf(event)}: offsets ${event.from} to ${event.to - 1} were lost in the bucket, and this replica has uploaded them again`,
        event,
      ),
    newer: event =>
      log(
        'warn',
        'tier.newer',
        `${partitionOf(event)}: the original of this clone has uploaded ${counted(event.objects, 'object')} after the snapshot. They stay in the bucket, unused. See: dmq tier list`,
        event,
      ),
    unknown: event =>
      log(
        'warn',
        'tier.unknown',
        `${event.location} has objects of a topic that the metadata does not know. They stay until you delete them`,
        event,
      ),
    adopted: event =>
      log(
        'info',
        'tier.adopted',
        `${partitionOf(event)}: the bucket has records up to offset ${event.end}`,
        event,
      ),
  }
}
