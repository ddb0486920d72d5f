import { DmqError } from '../../../shared/base/errors.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { ChangeResult, JobAction, JobPosition } from '../../delivery/workers/leaders.ts'
import { REMOVED_MAX } from '../../queues/share-partition.ts'
import { unknownOutcome } from '../faults.ts'
import type { RecordAccess } from '../record-access.ts'
import type { Found } from '../source.ts'

/** Retries or removes the records at these positions for a share group. */
export async function changeAt(
  { jobs }: RecordAccess,
  { queue, group = queue }: { readonly queue: string; readonly group?: string },
  action: JobAction,
  positions: readonly JobPosition[],
): Promise<ChangeResult[]> {
  const results = await jobs.leaders.change(group, action, positions)
  requireDecided(queue, results)
  return results
}

export function requireDecided(queue: string, results: readonly ChangeResult[]): void {
  if (results.includes(UNKNOWN)) throw unknownOutcome(queue)
  if (results.includes('tooMany'))
    throw new DmqError(
      'TOO_MANY_REMOVED',
      `${REMOVED_MAX} removed jobs of this partition lie far ahead of its workers, which is the limit. Try again when they have reached some, or purge the queue`,
    )
}

export function positionOf(topic: Topic, { job }: Found): JobPosition {
  return { topicId: topic.id, partition: job.partition!, offset: job.offset! }
}
