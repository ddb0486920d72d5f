import { Histogram, LATENCY_BOUNDS_MS } from '../../shared/base/histogram.ts'

/** Measures what is written to the partition logs of a disk. */
export class RecordsMeasures {
  /** Time from the beginning of a group commit's write until it is synced. */
  readonly roundMs = new Histogram(LATENCY_BOUNDS_MS)
  /** Bytes of all batches that became durable. */
  bytes = 0
  /** Bytes that the last checkpoint has added to each of its copies. */
  checkpointBytes = 0
  /** Bytes that compaction has written. */
  compactionBytes = 0
  /** Producers that were forgotten before their time, for lack of memory. */
  evictedProducers = 0
}
