import { READ_COMMITTED } from '../../../shared/protocol/kafka/apis/fetch.ts'
import type { ReadLimit } from '../../broker/partition-reads.ts'

/** Returns the limit up to which a consumer may read. */
export function readLimitOf(isolationLevel: number): ReadLimit {
  return isolationLevel === READ_COMMITTED ? 'lastStableOffset' : 'highWatermark'
}
