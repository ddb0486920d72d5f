import type { REOPEN_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import { RUN_HEADER } from '../../../shared/protocol/rest/tracked-limits.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { keyHash, recordOf } from './acquisition.ts'
import type { SharePartitionLeader } from './share-partition-leader.ts'

/** Makes a finished record available again. The status of its job, if it can have one, is to know that it was redriven. */
export async function reopenRecord(
  share: SharePartitionLeader,
  offset: number,
): Promise<(typeof REOPEN_RESULTS)[number]> {
  const { log, partition } = share
  const record = await recordOf(share, offset)
  if (record === null) return UNKNOWN
  if (typeof record === 'string' || offset < log.start) return 'deleted'
  const key = partition.rules.runningPerKey > 0 ? keyHash(record.key) : 0
  const isTracked = record.headers.some(({ name }) => name === RUN_HEADER) || partition.rules.tracksAll
  return partition.reopen(offset, key, isTracked) === 'reopened' ? 'reopened' : UNKNOWN
}
