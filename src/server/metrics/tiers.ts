import type { Exposition } from '../../shared/base/exposition.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { TieredPartition } from '../../storage-node/broker/tiers/tiered-partition.ts'

const OF_PARTITIONS: readonly { name: string; help: string; read: (tier: TieredPartition) => number }[] = [
  {
    name: 'dmq_partition_remote_bytes',
    help: 'Bytes in the bucket of a tiered partition that this node leads.',
    read: ({ hosted }) => hosted.tierRow?.bytes ?? 0,
  },
  {
    name: 'dmq_partition_upload_lag_bytes',
    help: 'Committed bytes of such a partition that are not in the bucket yet.',
    read: ({ lag }) => lag.bytes,
  },
  {
    name: 'dmq_partition_upload_lag_seconds',
    help: 'How long the first of them has waited at this leader. Up to an hour is normal.',
    read: ({ lag }) => lag.ms / 1_000,
  },
]

export function tierMetrics(
  exposition: Exposition,
  { tiers, clusterView }: Pick<Broker, 'tiers' | 'clusterView'>,
): void {
  for (const { name, help, read } of OF_PARTITIONS)
    exposition.gauges({ name, help, labels: ['topic', 'partition'] }, tell => {
      for (const tier of tiers.all) {
        const topic = tier.hosted.isLeader
          ? clusterView.image.topicById(tier.hosted.topicId)?.name
          : undefined
        if (topic !== undefined) tell(read(tier), { topic, partition: tier.hosted.id })
      }
    })
  exposition.gauge(
    {
      name: 'dmq_tier_failing_partitions',
      help: 'Tiered partitions whose uploads, evictions or deletions fail on this node.',
    },
    () => [...tiers.all].filter(({ fault }) => fault !== null).length,
  )
  exposition.gauge(
    {
      name: 'dmq_tier_damaged_partitions',
      help: 'Tiered partitions of which this node has found objects missing or damaged.',
    },
    () => [...tiers.all].filter(({ lost }) => lost.length > 0).length,
  )
  exposition.gauge(
    { name: 'dmq_tier_cache_bytes', help: 'Memory for chunks that were read from the bucket.' },
    () => tiers.cache.bytes,
  )
  const { measures } = tiers.store
  exposition.counter(
    { name: 'dmq_tier_requests_total', help: 'Requests to the bucket.' },
    () => measures.requests,
  )
  exposition.counter(
    { name: 'dmq_tier_request_failures_total', help: 'Those that failed, or got no response in time.' },
    () => measures.failures,
  )
  exposition.counter(
    { name: 'dmq_tier_read_bytes_total', help: 'Bytes that were read from the bucket.' },
    () => measures.readBytes,
  )
  exposition.counter(
    { name: 'dmq_tier_written_bytes_total', help: 'Bytes that were uploaded.' },
    () => measures.writtenBytes,
  )
}
