import { INTAKE_WORKER } from '../../../shared/protocol/rest/job-limits.ts'
import { type AcquiredJob, isFinal } from '../../queues/job.ts'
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
    job?.state === 'acquired' ? isLockOfJob(job) : job?.state === 'dead' || !partition.isFinished(offset)
  if (partition.remove(offset) === 'tooMany') return 'tooMany'
  if (!wasJob) return 'unchanged'
  return job?.state === 'acquired' && !job.owner.isSession ? 'wasRunning' : 'changed'
}

/** False if the job was removed while it runs, or if a direct queue is giving it a status, which then stands for it. */
export function isLockOfJob({ cause, owner }: AcquiredJob): boolean {
  return !isFinal(cause) && owner.name !== INTAKE_WORKER
}
