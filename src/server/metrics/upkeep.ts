import type { Exposition } from '../../shared/base/exposition.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { Records } from '../../storage-node/records/records.ts'
import type { RecordsHealth } from '../storage/records-health.ts'

type Watched = {
  readonly broker: Pick<Broker, 'replicas' | 'compactor'>
  readonly records: Pick<Records, 'measures' | 'producerCount' | 'unflushedBytesMax'>
  readonly health: Pick<RecordsHealth, 'report'>
}

/** Metrics of the work that keeps a storage node within its disk and its memory. */
export function upkeepMetrics(exposition: Exposition, { broker, records, health }: Watched): void {
  const { compactor } = broker
  const { measures } = records
  exposition.gauge(
    {
      name: 'dmq_compaction_backlog_bytes',
      help: 'Bytes in closed segments of compacted topics that were never compacted.',
    },
    () => [...broker.replicas].reduce((sum, hosted) => sum + compactor.backlogOf(hosted), 0),
  )
  exposition.gauge(
    {
      name: 'dmq_compaction_delayed_logs',
      help: 'Partition logs that keep records which compaction is due to remove.',
    },
    () => [...broker.replicas].filter(hosted => compactor.delayOf(hosted) !== null).length,
  )
  exposition.counter(
    { name: 'dmq_compaction_failures_total', help: 'Compactions that could not go on.' },
    () => compactor.failures,
  )
  exposition.counter(
    { name: 'dmq_compaction_written_bytes_total', help: 'Bytes that compaction has written.' },
    () => measures.compactionBytes,
  )
  exposition.gauge(
    {
      name: 'dmq_records_unsettled_limit_bytes',
      help: 'The budget for record batches that are in no segment yet.',
    },
    () => records.unflushedBytesMax,
  )
  exposition.gauge(
    { name: 'dmq_records_checkpoint_bytes', help: 'Bytes of the last checkpoint.' },
    () => measures.checkpointBytes,
  )
  exposition.gauge(
    { name: 'dmq_records_producers', help: 'Pairs of a producer and a partition that this node remembers.' },
    () => records.producerCount,
  )
  exposition.counter(
    {
      name: 'dmq_records_producers_evicted_total',
      help: 'Such pairs that were forgotten before their time, for lack of memory.',
    },
    () => measures.evictedProducers,
  )
  exposition.gauge(
    {
      name: 'dmq_records_disk_full_in_seconds',
      help: 'Time until clients are refused, if records grow as in the last hour. Missing while they do not grow.',
    },
    () => {
      const { filling } = health.report
      return filling === undefined ? null : filling.fullInMs / 1_000
    },
  )
  exposition.gauges(
    {
      name: 'dmq_records_growth_bytes_per_second',
      help: 'Growth in the last hour of the five topics that fill this disk fastest.',
      labels: ['topic'],
    },
    tell => {
      for (const { topic, bytesPerSecond } of health.report.filling?.topics ?? [])
        tell(bytesPerSecond, { topic })
    },
  )
}
