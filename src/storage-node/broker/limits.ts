import { COMPACTION_BYTES } from '../records/compaction/compaction.ts'
import { KEY_BYTES } from '../records/compaction/rewriter.ts'

const MIB = 1024 * 1024

/** Limits and delays of this module. The simulator draws small ones, so that short runs reach them all. */
export const BROKER_LIMITS = {
  /** A follower that has not been at the end of a log for this long leaves its ISR. Kafka's `replica.lag.time.max.ms`. */
  lagMs: 30_000,
  /** Most changes of ISRs in one request to the controller. */
  isrChangesMax: 2_000,

  /** Bytes that a follower asks for in one fetch, and for one partition in it. */
  fetchBytes: 8 * MIB,
  fetchPartitionBytes: MIB,
  /** Most partitions that a follower names in one fetch. */
  fetchPartitionsMax: 2_000,
  /** Most other requests to one node that are under way. Further ones wait: a session takes 64. */
  peerRequestsMax: 48,

  /** Bytes that a repair is given at a time. */
  repairBytes: MIB,
  /** Time between two looks for segments that are to be checked, and between two checks of a segment. */
  scrubFirstMs: 600_000,
  scrubEveryMs: 24 * 3_600_000,

  /** Time between two looks for records that retention deletes. Kafka's `log.retention.check.interval.ms`. */
  retentionCheckMs: 30_000,
  compactEveryMs: 15_000,
  compactionBytes: COMPACTION_BYTES,
  /** Memory for the keys of a compaction. */
  keyBytes: KEY_BYTES,
}

export type BrokerLimits = Readonly<typeof BROKER_LIMITS>
