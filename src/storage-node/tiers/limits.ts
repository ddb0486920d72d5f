const MIB = 1024 * 1024
const HOUR_MS = 3_600_000

/** Limits and delays of tiered storage. The simulator draws small ones, so that short runs reach them all. */
export const TIER_LIMITS = {
  segmentBytes: 64 * MIB,
  /** The unit of reads, of checksums and of the cache. */
  chunkBytes: MIB,
  /** Segments in a group of the list, and groups in a larger one. */
  groupSize: 64,
  /** Chunks and footers together. */
  cacheBytes: 32 * MIB,
  /** Keys in one listing. */
  pageKeys: 1_000,

  uploadsMax: 4,
  /** No committed record waits longer for its upload. */
  uploadWaitMs: HOUR_MS,
  /** On a low disk, this much is uploaded without waiting. Less frees too little to be worth its requests. */
  lowDiskBytes: MIB,
  /** Deadlines of an upload, and of any other request. */
  uploadMs: 300_000,
  requestMs: 15_000,
  /** A reader gets an error when the bucket has failed for this long. */
  readMs: 30_000,
  /** Time between two looks at the tiered partitions. */
  lookMs: 1_000,
  /** Time between two attempts to read the bucket, on a node that leads evicted records. */
  probeMs: 15_000,
  /** Time until work that has failed is tried again. */
  retryMs: 5_000,
  /** Time until replicas are asked again for records that the bucket has lost. */
  repairMs: 600_000,
  /** Time between two searches for orphans and missing objects in a partition. */
  sweepMs: 24 * HOUR_MS,
  /** The objects of a deleted topic are deleted again after this time: an upload may arrive late. */
  sweepAgainMs: HOUR_MS,
}

export type TierLimits = Readonly<typeof TIER_LIMITS>
