import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { askFinished, type FinishedResult } from '../workers/leaders.ts'
import type { Delivered } from './own-records.ts'

type Holder = { readonly queue?: string | undefined }

/**
 * Asks the leaders of a schedule's target whether all jobs of each item are finished. They are asked only when that matters, so
 * acknowledgements cost nothing more.
 */
export async function checkFinished<Item extends Holder>(
  broker: Broker,
  targetName: string,
  items: readonly Item[],
  positionsOf: (item: Item) => readonly Delivered[],
): Promise<Map<Item, FinishedResult>> {
  const jobs = items.flatMap(item =>
    positionsOf(item).map(position => ({ ...position, queue: item.queue, item })),
  )
  const worst = new Map<Item, FinishedResult>(items.map(item => [item, 'finished']))
  for (const [{ item }, result] of await checkEach(broker, targetName, jobs))
    if (worst.get(item) !== 'unfinished' && result !== 'finished') worst.set(item, result)
  return worst
}

async function checkEach<Job extends Delivered & Holder>(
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
      for (const [i, result] of (await askFinished(peerClient, group, positions)).entries())
        results.set(own[i]!, result)
    },
  )
  await Promise.all(asking)
  return results
}
