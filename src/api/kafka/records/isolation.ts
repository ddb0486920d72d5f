import type { HeldPartition } from '../../../broker/held-partition.ts'

/** Isolation level of a consumer that wants only committed records, and none that may still be aborted (`read_committed`). */
export const READ_COMMITTED = 1

/** Returns the offset up to which a consumer may read. */
export function readableEnd({ highWatermark, stableEnd }: HeldPartition, isolationLevel: number): number {
  return isolationLevel === READ_COMMITTED ? stableEnd : highWatermark
}
