import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { type FinishedResult, Leaders } from '../workers/leaders.ts'
import type { Delivered } from './own-records.ts'

/** Asks the leaders of a schedule's target whether delivered jobs are finished. It is asked only when that matters, so acknowledgements cost nothing more. */
export async function checkFinished<Job extends Delivered & { readonly queue?: string | undefined }>(
  { clusterView, peerClient }: Broker,
  targetName: string,
  jobs: readonly Job[],
): Promise<Map<Job, FinishedResult>> {
  const results = new Map<Job, FinishedResult>(jobs.map(job => [job, UNKNOWN]))
  const target = clusterView.image.topic(targetName)
  if (target === undefined) return results
  // The target may have been created again, with fewer partitions.
  for (const job of jobs) if (job.partition >= target.rows.length) results.set(job, 'finished')
  const open = jobs.filter(job => results.get(job) === UNKNOWN)
  const asking = Array.from(
    Map.groupBy(open, ({ queue }) => queue ?? target.name),
    async ([group, own]) => {
      const positions = own.map(({ partition, offset }) => ({ topicId: target.id, partition, offset }))
      for (const [i, result] of (await new Leaders(peerClient).checkFinished(group, positions)).entries())
        results.set(own[i]!, result)
    },
  )
  await Promise.all(asking)
  return results
}
