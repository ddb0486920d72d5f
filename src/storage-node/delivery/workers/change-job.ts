import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import type { ChangeResult, JobAction } from './leaders.ts'

export function changeJob(
  { log, partition }: SharePartitionLeader,
  action: JobAction,
  offset: number,
): ChangeResult {
  if (action === 'retry') {
    partition.retryNow(offset)
    return 'changed'
  }
  // An offset that has no record yet would be that of another job.
  if (offset >= log.end) return 'changed'
  const { nextOffset } = partition.state.progress
  if (nextOffset < log.start) partition.skip(nextOffset, log.start, true)
  return partition.remove(offset) === 'removed' ? 'changed' : 'tooMany'
}
