import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { StatusTable } from '../../queues/table/status-table.ts'
import { idBeside } from '../../queues/tracked/status.ts'
import { askFinished, type FinishedResult } from '../workers/leaders.ts'
import { unfinishedRowOf } from './id-holders.ts'
import type { Delivered } from './own-records.ts'
import type { ScheduleLeader } from './schedule-leader.ts'

/** `id`: that of its jobs. */
type Holder = { readonly id: Buffer; readonly queue?: string | undefined }

/**
 * Asks the leaders of a schedule's target whether all jobs of each item are finished. They are asked only when that matters, so
 * acknowledgements cost nothing more.
 */
export async function checkFinished<Item extends Holder>(
  broker: Broker,
  schedule: Pick<ScheduleLeader, 'targetName' | 'tracked' | 'oldRecordsFrom'>,
  items: readonly Item[],
  positionsOf: (item: Item) => readonly Delivered[],
): Promise<Map<Item, FinishedResult>> {
  const { targetName, tracked } = schedule
  const jobs = items.flatMap(item =>
    positionsOf(item).map(position => ({ ...position, id: item.id, queue: item.queue, item })),
  )
  const worst = new Map<Item, FinishedResult>(items.map(item => [item, 'finished']))
  for (const [job, ofRecord] of await checkEach(broker, schedule, jobs)) {
    // The status hears of a retry before the queue does, so it is asked second.
    const goesOn = (job.queue ?? targetName) === targetName && hasUnfinishedStatus(tracked.table, job)
    const result = goesOn ? 'unfinished' : ofRecord
    if (worst.get(job.item) !== 'unfinished' && result !== 'finished') worst.set(job.item, result)
  }
  return worst
}

/** The retry of a tracked job is another record, so the queue's word on the first one is not enough. */
function hasUnfinishedStatus(table: StatusTable, job: Delivered & Holder): boolean {
  const id = job.id.toString()
  return [id, idBeside(id, job)].some(one => unfinishedRowOf(table, one) !== undefined)
}

async function checkEach<Job extends Delivered & Holder>(
  { clusterView, peerClient }: Broker,
  { targetName, oldRecordsFrom }: Pick<ScheduleLeader, 'targetName' | 'oldRecordsFrom'>,
  jobs: readonly Job[],
): Promise<Map<Job, FinishedResult>> {
  const results = new Map<Job, FinishedResult>(jobs.map(job => [job, UNKNOWN]))
  const target = clusterView.image.topic(targetName)
  // A subscription finishes no records, so there only the status tells. Before its cursor has come, its share group still does.
  const isUnread = ({ partition, offset }: Job): boolean =>
    oldRecordsFrom !== 'none' && partition >= 0 && offset >= (oldRecordsFrom?.[partition] ?? 0)
  for (const job of jobs)
    if (hasSubscription(clusterView.image, job.queue ?? targetName) && !isUnread(job))
      results.set(job, 'finished')
  if (target === undefined) return results
  // The target may have been created again, with fewer partitions. A job of a direct queue has only its status.
  for (const job of jobs) if (target.rows[job.partition] === undefined) results.set(job, 'finished')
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
