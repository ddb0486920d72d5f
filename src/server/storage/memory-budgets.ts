import { totalmem } from 'node:os'
import type { RecordsLimits } from '../../storage-node/records/records-parts.ts'

const MIB = 1024 * 1024
export const MEMORY_BYTES_DEFAULT = 512 * MIB
export const MEMORY_BYTES_MIN = 256 * MIB
/** Node itself, the code, the metadata and the threads take this much before any budget. */
const BASE_BYTES = 128 * MIB
/** What a node takes with the thread for schemas and their requests, beside the heap of that thread. */
const WITH_SCHEMA_THREAD_BYTES = 224 * MIB

/** What a busy node takes with the thread of a compaction, beside the keys of that. */
const WITH_COMPACTION_BYTES = 240 * MIB

/** Everything that grows with the load of a storage node has a limit here. */
export type MemoryBudgets = {
  readonly records: Pick<
    RecordsLimits,
    'unflushedBytesMax' | 'partBytesMax' | 'indexBytesMax' | 'producersMax'
  >
  /** Keys of a compaction. */
  readonly keyBytes: number
  /** Requests and answers that are under way. */
  readonly requestBytes: number
  /** Memory that waits to be used again. */
  readonly idleBytes: number
  /** Total partitions fetch sessions. */
  readonly fetchedPartitions: number
  /** Groups, and as many transactional ids. */
  readonly coordinatedMax: number
  /** The schemas of the registry. */
  readonly schemaBytes: number
  /** The heap of the thread that parses schemas and decodes records. */
  readonly schemaHeapBytes: number
  /** Unfinished jobs of the partitions that this node leads, and as much for those of the groups that it coordinates. */
  readonly jobBytes: number
  /** Batches from which jobs were handed out last, and as much for where the records of schedules lie in their files. */
  readonly jobBatchBytes: number
  /** Jobs in the schedules that this node leads. Each takes 48 to 72 bytes. */
  readonly scheduledMax: number
  /** Chunks and footers that were read from the bucket. */
  readonly tierCacheBytes: number
}

/** Returns the limit of the container, or the default if there is none. */
export function defaultMemoryBytes(limit = process.constrainedMemory(), machine = totalmem()): number {
  return limit > 0 && limit < machine ? Math.max(MEMORY_BYTES_MIN, limit) : MEMORY_BYTES_DEFAULT
}

/** Shares out the memory. Each figure is what it comes to with the default, and the most that is of any use. */
export function budgetsOf(memoryBytes: number): MemoryBudgets {
  const scaleAbove = (base: number): number => (memoryBytes - base) / (MEMORY_BYTES_DEFAULT - base)
  const scale = scaleAbove(BASE_BYTES)
  const share = (usual: number, most: number): number => Math.min(most, Math.round(usual * scale))
  return {
    records: {
      unflushedBytesMax: share(48 * MIB, 256 * MIB),
      partBytesMax: share(64 * MIB, 256 * MIB),
      indexBytesMax: share(12 * MIB, 1024 * MIB),
      producersMax: share(500_000, 10_000_000),
    },
    keyBytes: Math.min(2048 * MIB, Math.round(112 * MIB * scaleAbove(WITH_COMPACTION_BYTES))),
    requestBytes: share(96 * MIB, 2048 * MIB),
    idleBytes: share(32 * MIB, 256 * MIB),
    fetchedPartitions: share(50_000, 1_000_000),
    coordinatedMax: share(50_000, 1_000_000),
    schemaBytes: share(64 * MIB, 1024 * MIB),
    schemaHeapBytes: Math.min(memoryBytes - WITH_SCHEMA_THREAD_BYTES, memoryBytes / 2, 512 * MIB),
    jobBytes: share(32 * MIB, 1024 * MIB),
    scheduledMax: share(1_200_000, 20_000_000),
    tierCacheBytes: share(32 * MIB, 1024 * MIB),
    jobBatchBytes: share(16 * MIB, 256 * MIB),
  }
}
