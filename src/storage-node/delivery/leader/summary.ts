import type { DirectFacts } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { StatusCounts } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { TrackedSummary } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import { directFactsOf } from '../direct/statistics.ts'
import { fullUntil, reachedMaxOf } from '../job-store/changes/rate-window.ts'
import { statusCountsOf } from '../job-store/reads/phases.ts'
import { countsOf } from '../job-store/reads/views.ts'
import { unlessNotReady } from '../schedule/not-ready.ts'
import type { JobLeader } from './job-leader.ts'

type Summary = {
  readonly counts: TrackedSummary
  readonly ofStatuses: StatusCounts
  readonly direct: DirectFacts | undefined
  readonly lateMs: number
}

/** For those who watch a queue. It may lack a commit. Throws `NotLeaderOrNotReady`. */
export async function summaryOf(leader: JobLeader): Promise<Summary> {
  const { store, history } = leader
  const { table, schedule } = store
  const counts = await countsOf(store)
  const ofStatuses = await statusCountsOf(store)
  const limitedUntil = await unlessNotReady(fullUntil(store), null)
  const windowMax = await unlessNotReady(reachedMaxOf(store), undefined)
  const direct = await directFactsOf(store, leader.direct)
  const flows = await leader.flows.counts()
  const nextDueAt = table.first('delayed')?.sortKey ?? null
  const droppedEarly = history.recentlyEvicted
  return {
    ofStatuses: { ...ofStatuses, ...(direct && { direct: direct.counts }), ...(flows && { flows }) },
    direct,
    counts: {
      ...counts,
      unsent: table.count('ready') + table.count('prioritized'),
      nextDueAt,
      limitedUntil,
      ...(windowMax !== undefined && { windowMax }),
      ...(droppedEarly && { droppedEarly }),
    },
    lateMs: Math.max(0, Math.floor(schedule.now - (nextDueAt ?? schedule.now))),
  }
}
