import type { RequestServerOptions } from '../../../src/shared/io/request-server.ts'
import { BROKER_LIMITS, type BrokerLimits } from '../../../src/storage-node/broker/limits.ts'
import type { CoordinatorsOptions } from '../../../src/storage-node/coordinators/coordinators.ts'
import type { RecordsLimits } from '../../../src/storage-node/records/records-parts.ts'
import { RECORDS_LIMITS } from '../../../src/storage-node/records/records-parts.ts'
import type { Chance } from '../../harness/chance.ts'

/** Buffers, budgets, caps and delays of a storage node. They are so small that the light load of a run reaches them. */
export type Limits = {
  readonly records: RecordsLimits
  readonly broker: BrokerLimits
  readonly rewrittenBytes: number
  /** Partitions in the fetch sessions of a node. */
  readonly fetchedPartitions: number
  readonly server: Required<Pick<RequestServerOptions, 'memoryBytesMax' | 'connectionsMax'>>
  readonly coordinators: Pick<CoordinatorsOptions, 'logBytesMin' | 'lostLookMs'>
}

const KIB = 1024

export function drawLimits(chance: Chance): Limits {
  return {
    records: {
      partBytesMin: chance.pick([2, 2, 8]) * KIB,
      partBytesMax: chance.pick([2, 8]) * KIB,
      segmentBytes: chance.pick([0.5, 1, 4]) * KIB,
      unflushedBytesMax: chance.pick([0.5, 2, 16]) * KIB,
      roundBytesMax: chance.pick([1, KIB, 64 * KIB]),
      pieceBytes: chance.pick([0.25, 1, 256]) * KIB,
      placedBytesMin: chance.pick([1, 120, 400, 256 * KIB]),
      openFilesMax: chance.pick([2, 8, 300]),
      indexBytesMax: chance.pick([0, KIB]),
      indexIntervalBytes: chance.pick([1, 200, 64 * KIB]),
      unstoredBytesMax: chance.pick([1, 500]),
      abortedRowsMin: chance.pick([1, 1, 3]),
      abortedRowsMax: chance.pick([1, 3, 100]),
      changesBytesMin: chance.pick([0, 64 * KIB]),
      producersMax: RECORDS_LIMITS.producersMax,
      renewalMs: chance.pick([0, RECORDS_LIMITS.renewalMs]),
    },
    broker: {
      lagMs: chance.pick([400, 1_000]),
      isrChangesMax: chance.pick([1, 5, BROKER_LIMITS.isrChangesMax]),
      fetchBytes: chance.pick([KIB, 8 * KIB, BROKER_LIMITS.fetchBytes]),
      fetchPartitionBytes: chance.pick([300, 2 * KIB, BROKER_LIMITS.fetchPartitionBytes]),
      fetchPartitionsMax: chance.pick([3, 20, BROKER_LIMITS.fetchPartitionsMax]),
      peerRequestsMax: chance.pick([2, BROKER_LIMITS.peerRequestsMax]),
      repairBytes: chance.pick([1, KIB, BROKER_LIMITS.repairBytes]),
      scrubFirstMs: chance.pick([1_000, BROKER_LIMITS.scrubFirstMs]),
      scrubEveryMs: 5_000,
      retentionCheckMs: BROKER_LIMITS.retentionCheckMs,
      compactEveryMs: BROKER_LIMITS.compactEveryMs,
      compactionBytes: chance.pick([1, KIB, BROKER_LIMITS.compactionBytes]),
      keyBytes: chance.pick([100, 64 * KIB]),
    },
    rewrittenBytes: chance.pick([100, 256 * KIB]),
    fetchedPartitions: chance.pick([12, 1_000]),
    server: {
      memoryBytesMax: chance.pick([8, 32, 256 * KIB]) * KIB,
      connectionsMax: chance.pick([24, 1_000]),
    },
    coordinators: { logBytesMin: chance.pick([1, 4]) * KIB, lostLookMs: chance.pick([300, 3_000]) },
  }
}
