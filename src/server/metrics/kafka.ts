import type { Exposition } from '../../shared/base/exposition.ts'
import type { RequestServer } from '../../shared/io/request-server.ts'
import type { KafkaApi } from '../../storage-node/kafka-api/kafka-api.ts'
import type { FetchSessions } from '../../storage-node/kafka-api/records/fetch-sessions.ts'
import type { Records } from '../../storage-node/records/records.ts'

type Watched = {
  readonly api: Pick<KafkaApi, 'latencies'>
  readonly server: Pick<RequestServer, 'connections' | 'memoryBytes'>
  readonly fetchSessions: Pick<FetchSessions, 'count'>
}

/** Metrics of Kafka's clients. */
export function kafkaMetrics(exposition: Exposition, { api, server, fetchSessions }: Watched): void {
  exposition.gauge(
    { name: 'dmq_kafka_fetch_sessions', help: 'Fetch sessions of consumers.' },
    () => fetchSessions.count,
  )
  exposition.latencies(
    {
      name: 'dmq_kafka_request_duration_seconds',
      help: "Time from a request of Kafka's protocol to its answer; fetches that wait for records count, too.",
      labels: ['api'],
    },
    tell => {
      for (const [name, latencyMs] of api.latencies) tell(latencyMs, { api: name })
    },
  )

  exposition.gauge(
    { name: 'dmq_kafka_connections', help: "Connections of Kafka's clients." },
    () => server.connections,
  )
  exposition.gauge(
    {
      name: 'dmq_kafka_memory_bytes',
      help: 'Requests and long answers that are under way; at their budget long requests wait.',
    },
    () => server.memoryBytes,
  )
}

/** Metrics of the way of records to the disk. */
export function recordsMetrics(
  exposition: Exposition,
  records: Pick<Records, 'measures' | 'logCount' | 'unflushedBytes'>,
): void {
  exposition.gauge({ name: 'dmq_records_logs', help: 'Partition logs on this node.' }, () => records.logCount)
  exposition.counter(
    { name: 'dmq_records_written_bytes_total', help: 'Bytes of record batches that became durable.' },
    () => records.measures.bytes,
  )
  exposition.gauge(
    {
      name: 'dmq_records_unsettled_bytes',
      help: 'Bytes of record batches that are in no segment yet; at their budget producers wait.',
    },
    () => records.unflushedBytes,
  )
  exposition.latency(
    {
      name: 'dmq_records_sync_duration_seconds',
      help: 'A synced write of the journal, for all that wait at that moment.',
    },
    records.measures.roundMs,
  )
}
