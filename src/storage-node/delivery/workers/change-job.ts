import { isFinal } from '../../queues/job.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import type { ChangeResult, JobAction } from './leaders.ts'

export function changeJob(
  { log, partition }: SharePartitionLeader,
  action: JobAction,
  offset: number,
): ChangeResult {
  if (action === 'retry') {
    const job = partition.state.jobs.get(offset)
    partition.retryNow(offset)
    return job?.state === 'available' && job.dueAt > 0 ? 'changed' : 'unchanged'
  }
  // An offset that has no record yet would be that of another job.
  if (offset >= log.end) return 'unchanged'
  const { nextOffset } = partition.state.progress
  if (nextOffset < log.start) partition.skip(nextOffset, log.start, true)
  const job = partition.state.jobs.get(offset)
  const wasJob =
    job?.state === 'acquired' ? !isFinal(job.cause) : job?.state === 'dead' || !partition.isFinished(offset)
  if (partition.remove(offset) === 'tooMany') return 'tooMany'
  if (!wasJob) return 'unchanged'
  return job?.state === 'acquired' && !job.owner.isSession ? 'wasRunning' : 'changed'
}
