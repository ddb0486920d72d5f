import type { Summary } from '../../../shared/protocol/peers/leader-messages.ts'
import { unlessNotReady } from '../log/not-ready.ts'
import { fullUntil, reachedMaxOf } from '../store/changes/rate-window.ts'
import { statusCountsOf } from '../store/reads/phases.ts'
import { countsOf } from '../store/reads/views.ts'
import { dispatchFactsOf } from '../workers/statistics.ts'
import type { JobLeader } from './job-leader.ts'

/** For those who watch a queue. It may lack a commit. Throws `NotLeaderOrNotReady`. */
export async function summaryOf(leader: JobLeader): Promise<Summary> {
  const { store, history, migration } = leader
  await migration.isWhole()
  const { lack: lacksDead } = migration
  const { table } = store
  // Read before the jobs, so that an event which becomes one meanwhile is counted twice, and not never.
  const cursor = await leader.dispatch.subscription.facts()
  const counts = await countsOf(store)
  const ofStatuses = await statusCountsOf(store)
  const limitedUntil = await unlessNotReady(fullUntil(store), null)
  const windowMax = await unlessNotReady(reachedMaxOf(store), undefined)
  const dispatch = await dispatchFactsOf(store, leader.dispatch)
  const flows = await leader.flows.counts()
  const outbox = leader.outbox.counts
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
      direct: dispatch.counts,
      ...(flows && { flows }),
      ...(outbox && { outbox }),
      ...(lacksDead !== null && { lacksDead }),
      ...(history.deadMs > 0 && { deadMs: history.deadMs }),
    },
    workers: dispatch.workers,
  }
}
