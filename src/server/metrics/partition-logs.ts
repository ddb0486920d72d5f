import type { Exposition, Labels } from '../../shared/base/exposition.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { LocalPartition } from '../../storage-node/broker/local-partition.ts'

type Watched = Pick<Broker, 'replicas' | 'clusterView' | 'keptLogs' | 'writeFault'>

/** `read` returns null if the partition has no such value. */
type OfPartition = {
  readonly name: string
  readonly help: string
  readonly read: (hosted: LocalPartition) => number | null
}

const OF_PARTITIONS: readonly OfPartition[] = [
  {
    name: 'dmq_partition_start_offset',
    help: 'Offset of the first record of a partition that this node leads.',
    read: ({ start }) => start,
  },
  {
    name: 'dmq_partition_end_offset',
    help: 'Offset after the last committed record of a partition that this node leads.',
    read: ({ highWatermark }) => highWatermark,
  },
  {
    name: 'dmq_partition_size_bytes',
    help: 'Bytes of the records of a partition that this node leads.',
    read: ({ bytes }) => bytes,
  },
  {
    name: 'dmq_partition_last_record_timestamp_seconds',
    help: 'Time of the newest records of a partition that this node leads, as their producer gave it.',
    read: hosted => {
      const time = hosted.newestTime
      return time === null ? null : time / 1_000
    },
  },
]

/** Metrics of partition logs. Each partition is told by its leader. */
export function partitionLogMetrics(exposition: Exposition, broker: Watched): void {
  const led = exposition.once(() => ledPartitions(broker))
  for (const { name, help, read } of OF_PARTITIONS)
    exposition.gauges({ name, help, labels: ['topic', 'partition'] }, tell => {
      for (const { labels, hosted } of led()) {
        const value = read(hosted)
        if (value !== null) tell(value, labels)
      }
    })

  troubleMetrics(exposition, broker)
}

function ledPartitions({
  clusterView: { image },
  replicas,
}: Watched): { labels: Labels; hosted: LocalPartition }[] {
  return [...replicas].flatMap(hosted => {
    const topic = hosted.isLeader ? image.topicById(hosted.topicId)?.name : undefined
    return topic === undefined ? [] : [{ labels: { topic, partition: hosted.id }, hosted }]
  })
}

function troubleMetrics(exposition: Exposition, broker: Watched): void {
  exposition.gauge(
    {
      name: 'dmq_records_damaged_logs',
      help: 'Partition logs with damaged or missing records that are not repaired yet.',
    },
    () => [...broker.replicas].filter(hosted => hosted.isDamaged).length,
  )
  exposition.gauge(
    {
      name: 'dmq_records_kept_logs',
      help: 'Partition logs that the metadata has lost. They stay until an operator deletes them.',
    },
    () => broker.keptLogs.all.size,
  )
  exposition.gauge(
    { name: 'dmq_records_disk_low', help: '1: the disk is nearly full, and records of clients are refused.' },
    () => Number(broker.writeFault !== null),
  )
}
