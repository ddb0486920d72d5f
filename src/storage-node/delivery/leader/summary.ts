import type { Summary } from '../../../shared/protocol/peers/tracked-messages.ts'
import { directFactsOf } from '../direct/statistics.ts'
import { fullUntil, reachedMaxOf } from '../job-store/changes/rate-window.ts'
import { statusCountsOf } from '../job-store/reads/phases.ts'
import { countsOf } from '../job-store/reads/views.ts'
import { unlessNotReady } from '../schedule/not-ready.ts'
import type { JobLeader } from './job-leader.ts'

/** For those who watch a queue. It may lack a commit. Throws `NotLeaderOrNotReady`. */
export async function summaryOf(leader: JobLeader): Promise<Summary> {
  const { store, history, migration } = leader
  await migration.isWhole()
  const { lack: lacksDead } = migration
  const { table } = store
  // Read before the jobs, so that an event which becomes one meanwhile is counted twice, and not never.
  const cursor = await leader.direct.subscription.facts()
  const counts = await countsOf(store)
  const ofStatuses = await statusCountsOf(store)
  const limitedUntil = await unlessNotReady(fullUntil(store), null)
  const windowMax = await unlessNotReady(reachedMaxOf(store), undefined)
  const direct = await directFactsOf(store, leader.direct)
  const flows = await leader.flows.counts()
  const droppedEarly = history.recentlyEvicted
  return {
    ...counts,
    unsent: table.count('ready') + table.count('prioritized'),
    nextDueAt: table.first('delayed')?.sortKey ?? null,
    limitedUntil,
    ...(cursor && { cursor }),
    ...(windowMax !== undefined && { windowMax }),
    ...(droppedEarly && { droppedEarly }),
    ofStatuses: {
      ...ofStatuses,
      ...(direct && { direct: direct.counts }),
      ...(flows && { flows }),
      ...(lacksDead !== null && { lacksDead }),
      ...(history.deadMs > 0 && { deadMs: history.deadMs }),
    },
    ...(direct && { direct: { workers: direct.workers, dyingJobs: direct.dyingJobs } }),
  }
}
